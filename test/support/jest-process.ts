// Removes two costs of running hundreds of test files in one process. Each file still has its own globals and module instances.

import { AsyncLocalStorage } from 'node:async_hooks';
import vm from 'node:vm';

const scripts = new Map<string, { readonly source: string; readonly script: vm.Script }>();
const { compileFunction } = vm;

// Jest compiles every module again for each test file. A script is compiled once, and runs in any context.
vm.compileFunction = (source, parameters = [], options = {}) => {
  const { filename, parsingContext } = options;
  if (filename === undefined || parsingContext === undefined)
    return compileFunction(source, parameters, options);
  let known = scripts.get(filename);
  if (known?.source !== source) {
    const wrapped = `(function (${parameters.join()}) {\n${source.replace(/^#!/, '//')}\n})`;
    known = { source, script: new vm.Script(wrapped, { filename, lineOffset: -1 }) };
    scripts.set(filename, known);
  }
  return known.script.runInContext(parsingContext) as ReturnType<typeof compileFunction>;
};

const storages = new Set<AsyncLocalStorage<unknown>>();
const run = Reflect.get(AsyncLocalStorage.prototype, 'run');

AsyncLocalStorage.prototype.run = function (this: AsyncLocalStorage<unknown>, ...args: unknown[]) {
  storages.add(this);
  return Reflect.apply(run, this, args) as unknown;
};

/** Jest leaves one storage enabled for each finished file, and Node.js 20 copies all of them to every later promise. */
export function disableAsyncStorages(): void {
  for (const storage of storages) storage.disable();
  storages.clear();
}
