// Bundles `natswarm/sdk` and `natswarm/sdk/testing`. bundle.js calls it.
//
//   dist/package/sdk/        ES modules: mod.js, testing.js, and shared.js with what both use. Browsers get the compiler's output.
//   dist/package/commonjs/   the same three as CommonJS, and the only copy of the types: ES modules can import the types of CommonJS,
//                            but not the reverse, and two copies of a class with private fields would be incompatible.
import { writeFileSync } from 'node:fs';
import { build } from 'esbuild';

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
    plugins: [unused, withoutEngine],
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
