// Removes a cost of running hundreds of test files in one process. Each file still has its own globals and module instances.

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
