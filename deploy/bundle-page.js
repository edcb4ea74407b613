// Puts the live page into dist/page/: one script, one style sheet, and the files that stay as they are. `npm run build` calls it.
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { build } from 'esbuild';
import { bundledSources, thirdPartyNotices } from './bundle-notices.js';

const from = 'dashboard/ui';
const to = 'dist/page';
rmSync(to, { recursive: true, force: true });
const { metafile } = await build({
  entryPoints: [
    { in: `${from}/main.tsx`, out: 'page' },
    { in: `${from}/page.css`, out: 'page' },
  ],
  outdir: to,
  bundle: true,
  minify: true,
  format: 'iife',
  target: ['chrome120', 'firefox121', 'safari17.4'],
  jsx: 'automatic',
  jsxImportSource: 'preact',
  metafile: true,
  logLevel: 'warning',
});
// The notices also cover the bundles of bundle.js. They are in this folder because every kind of package includes all of it.
const listed = ['program', 'sdk'].flatMap((name) => JSON.parse(readFileSync(`dist/${name}.json`, 'utf8')));
const sources = [...listed, ...bundledSources(metafile)];
writeFileSync(`${to}/THIRD-PARTY-NOTICES.txt`, thirdPartyNotices(sources));
for (const file of ['index.html', 'icon.svg']) cpSync(`${from}/${file}`, `${to}/${file}`);
