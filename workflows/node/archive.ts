import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import { createGzip } from 'node:zlib';
import { pack } from 'tar-stream';
import { unitFiles } from '../../daemon/systemd.ts';

const installer = ['install', 'lib.sh', ...unitFiles.map((file) => `systemd/${file}`)];

const urlFromHere = (path: string): URL => new URL(path, import.meta.url);

/** Returns the relative path of deploy/. It differs because installations have no dist/, unlike clones and the npm package. */
const deployDir = (): string =>
  existsSync(urlFromHere('../deploy/install')) ? '../deploy' : '../../deploy';

/** Returns the installer's shell functions. */
export const installerLibrary = (): string =>
  readFileSync(urlFromHere(`${deployDir()}/lib.sh`), 'utf8');

/** Packs the running program and its installer as a tar.gz. It contains no native code, so it suits every server. */
export function programArchive(): Promise<Buffer> {
  const tar = pack();
  const add = (from: string, to: string, names = readdirSync(urlFromHere(from))): void => {
    for (const name of names)
      tar.entry({ name: `${to}/${name}` }, readFileSync(urlFromHere(`${from}/${name}`)));
  };
  const parts = readdirSync(urlFromHere('.')).filter((name) => /^(?:cli|part-.*)\.js$/.test(name));
  add('.', 'dist/cmd', parts);
  add('../page', 'dist/page');
  add(deployDir(), 'deploy', installer);
  tar.finalize();
  return buffer(tar.pipe(createGzip()));
}
