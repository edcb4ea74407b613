// Puts the live page into dist/page/: one script, one style sheet, and the files that stay as they are. `npm run build` calls it.
import { cpSync, rmSync, writeFileSync } from 'node:fs';
import { build } from 'esbuild';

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
  target: ['chrome120', 'firefox121', 'safari17'],
  jsx: 'automatic',
  jsxImportSource: 'preact',
  metafile: true,
  logLevel: 'warning',
});
// whose packages are in it, for the copyright file of the Debian package
writeFileSync('dist/page.json', JSON.stringify(Object.keys(metafile.inputs)));
for (const file of ['index.html', 'icon.svg']) cpSync(`${from}/${file}`, `${to}/${file}`);
