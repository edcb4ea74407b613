// Builds the npm package, after installing what the build needs. npm calls it before it packs this folder, when it installs
// from git, and at `npm install` in a clone. `--restore` undoes its edit of package.json: after packing, and before, in case the
// last attempt failed.
import { spawnSync } from 'node:child_process';
import { existsSync, lstatSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import process from 'node:process';

const cwd = resolve(import.meta.dirname, '..');
const { INIT_CWD, npm_command, npm_config_omit = '', npm_config_global_prefix } = process.env;
/** For a git URL npm makes a clone, installs and packs there, and removes it. */
const isNpmsClone = /\/git-clone[^/]*$/.test(cwd);
const isPacking = npm_command === 'pack' || npm_command === 'publish';
const hasTools = () => existsSync(join(cwd, 'node_modules/typescript'));

/** Where the package goes (`--global`, `--prefix`) is not where its build takes place. */
const elsewhere = /^npm_config_(global|global_prefix|local_prefix|location|omit|prefix)$/;
const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !elsewhere.test(name)));

function npm(...args) {
  process.stderr.write(`natswarm: npm ${args.join(' ')}\n`);
  // standard output is the caller's: `npm pack` names its file there
  const { status } = spawnSync('npm', args, { cwd, env, stdio: ['ignore', 2, 2] });
  if (status !== 0) process.exit(status ?? 1);
}

function editManifest(edit) {
  const file = join(cwd, 'package.json');
  const manifest = JSON.parse(readFileSync(file, 'utf8'));
  edit(manifest);
  writeFileSync(file, `${JSON.stringify(manifest, undefined, 2)}\n`);
}

/** npm 11 warns of a package with this script at each install, and refuses it with --strict-allow-scripts. */
const withoutPrepare = ({ scripts }) => delete scripts.prepare;

/** Tests and linters are most of what a clone installs. */
function withoutTests({ devDependencies }) {
  for (const name of Object.keys(devDependencies))
    if (/jest|swc|oxlint|scslre|biome|asyncapi|playwright/.test(name)) delete devDependencies[name];
}

/**
 * With `--global` npm also installs its clone globally: a link to the clone takes the place of the package, which npm then
 * unpacks into the clone and removes with it (https://github.com/npm/cli/issues/6984).
 */
function makePlace() {
  const place = join(npm_config_global_prefix ?? '', 'lib/node_modules/natswarm');
  if (!lstatSync(place, { throwIfNoEntry: false })?.isSymbolicLink()) return;
  rmSync(place);
  mkdirSync(place);
}

const install = ['--ignore-scripts', '--no-audit', '--no-fund'];
if (process.argv[2] === '--restore') {
  editManifest(({ scripts }) => {
    scripts.prepare = 'node deploy/prepare.js';
  });
} else if (isNpmsClone) {
  // the first of two calls belongs to `npm install` in the clone
  if (INIT_CWD !== cwd) {
    if (!hasTools()) {
      editManifest(withoutTests);
      npm('install', ...install);
    }
    npm('run', '--silent', 'build');
    makePlace();
  }
} else if (isPacking && process.env.npm_config_ignore_scripts === 'true') {
  // npm 10 calls this script all the same, but not the one that restores package.json
} else if (hasTools() || !/\bdev\b/.test(npm_config_omit)) {
  // `npm install --omit=dev` in a clone asks for no build
  if (!hasTools()) npm('ci', ...install);
  // the compiler keeps the output of deleted sources
  rmSync(join(cwd, 'dist/package'), { recursive: true, force: true });
  npm('run', '--silent', 'build');
  if (isPacking) editManifest(withoutPrepare);
}
