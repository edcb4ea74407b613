#!/usr/bin/env node
// The command of the npm package: starts the built program, or says why it cannot.
import { existsSync } from 'node:fs';
import process from 'node:process';

const program = new URL('../dist/cmd/cli.js', import.meta.url);

function cannot(why) {
  process.stderr.write(`natswarm: ${why}\n`);
  process.exit(1);
}
if (Number.parseInt(process.versions.node, 10) < 26)
  cannot(`needs Node.js 26 or newer; this is ${process.versions.node} (${process.execPath})`);
if (!existsSync(program))
  cannot(
    'this package was made without its program, because npm was to ignore scripts; ' +
      'install or pack it again with --ignore-scripts=false',
  );
await import(program.href);
