// In Node.js 20, each result of `{ ...old, added }` gets a hidden class that no other object shares. It takes three to eight times as
// long to make and 500 bytes more, and all code that reads it misses its inline caches. `{ ...null, ...old, added }` means the same,
// and does not take that path in V8. The build rewrites the one to the other, so that sources and packages stay as they are.
// Node.js 24 does not need it.
import { readFile } from 'node:fs/promises';
import { parse } from 'acorn';
import { simple } from 'acorn-walk';

/** @param {string} source JavaScript; its lines keep their numbers */
export function withSharedShapes(source) {
  const starts = [];
  const options = { ecmaVersion: 'latest', sourceType: 'module', allowReturnOutsideFunction: true };
  simple(parse(source, options), {
    ObjectExpression({ properties: [first, second] }) {
      if (first?.type === 'SpreadElement' && second !== undefined) starts.push(first.start);
    },
  });
  const cuts = [0, ...starts.toSorted((a, b) => a - b)];
  return cuts.map((at, i) => source.slice(at, cuts[i + 1])).join('...null, ');
}

/** The same as a plugin of esbuild. */
export const sharedShapes = {
  name: 'shared-shapes',
  setup({ onLoad }) {
    onLoad({ filter: /\.m?js$/, namespace: 'file' }, async ({ path }) => {
      const source = await readFile(path, 'utf8');
      // oxlint-disable-next-line regex/linear-time -- the build reads only the program's source code
      return /^\s*\.\.\.|\{\s*\.\.\./m.test(source) ? { contents: withSharedShapes(source) } : undefined;
    });
  },
};
