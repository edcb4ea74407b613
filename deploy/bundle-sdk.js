// Bundles `natswarm/sdk` and `natswarm/sdk/testing`. bundle.js calls it.
//
//   dist/package/sdk/        ES modules: mod.js, testing.js, and shared.js with what both use. Browsers get the compiler's output.
//   dist/package/commonjs/   the same three as CommonJS, and the only copy of the types: ES modules can import the types of CommonJS,
//                            but not the reverse, and two copies of a class with private fields would be incompatible.
import { writeFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { build } from 'esbuild';

/**
 * The NATS client is CommonJS, and its `require` of Node.js modules fails in an application that is bundled as an ES module. This turns
 * them into imports. `createRequire(import.meta.url)` would instead fail in an application that is bundled as CommonJS.
 */
const importBuiltins = {
  name: 'import-builtins',
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^[^.]/ }, ({ path, kind }) =>
      kind === 'require-call' && isBuiltin(path) ? { path: path.replace(/^(node:)?/, 'node:'), namespace: 'builtin' } : undefined,
    );
    onLoad({ filter: /./, namespace: 'builtin' }, ({ path }) => ({
      contents: `export * from '${path}'; export { default } from '${path}';`,
    }));
  },
};

/** The API's routes import dockerode, but the testing swarm has no engine. */
const withoutEngine = {
  name: 'without-engine',
  setup({ onResolve }) {
    onResolve({ filter: /^dockerode$/ }, ({ path }) => ({ path, namespace: 'unused' }));
  },
};

/** Takes the program's build options, and its plugin that empties unused modules. Returns esbuild's metafile. */
export async function bundleSdk(common, unused) {
  const options = { ...common, banner: {}, sourcemap: false };
  const { metafile } = await build({
    ...options,
    entryPoints: ['dist/sdk/mod.js', 'dist/sdk/testing.js'],
    outdir: 'dist/package/sdk',
    splitting: true,
    chunkNames: 'shared',
    keepNames: true,
    metafile: true,
    plugins: [unused, withoutEngine, importBuiltins],
    external: [...common.external, 'valibot', 'xstate'],
  });
  await build({
    ...options,
    entryPoints: Object.keys(metafile.outputs),
    outdir: 'dist/package/commonjs/sdk',
    format: 'cjs',
    plugins: [],
    external: ['*'],
    define: { 'import.meta.url': '__filename' },
  });
  writeFileSync('dist/package/commonjs/package.json', '{ "type": "commonjs" }\n');
  return metafile;
}
