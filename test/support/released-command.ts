import { mkdir, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { must } from './hosts/processes.ts';
import { fixtures, releasedProgram } from './released-program.ts';
import type { SshHosts } from './ssh-hosts.ts';

/** Puts a release with its own installer on the laptop, and returns its command. */
export async function releasedCommand({ laptop }: SshHosts, commit: string): Promise<string> {
  const dir = join(laptop.home, commit);
  await mkdir(join(dir, 'dist/cmd'), { recursive: true });
  await rename(releasedProgram(commit, dir), join(dir, 'dist/cmd/cli.js'));
  // The fixture is a single file, but the installer expects at least one part.
  await writeFile(join(dir, 'dist/cmd/part-none.js'), '');
  await writeFile(join(dir, 'package.json'), '{"type":"module"}');
  await must(['tar', '-xf', join(fixtures, `programs/${commit}-installer.tar.gz`), '-C', dir]);
  await must(['cp', '-r', join(laptop.home, 'natswarm/dist/page'), join(dir, 'dist')]);
  await must(['chmod', '-R', 'a+rX', dir]);
  return `node ${dir}/dist/cmd/cli.js`;
}
