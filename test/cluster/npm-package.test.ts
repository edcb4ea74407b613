// natswarm from npm, as strangers get it: from the tarball and from a git URL, each on a host that has nothing of this checkout. Needs
// root, `deploy/install --needs` and `npm run build`.

import { cpSync } from 'node:fs';
import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { builtEntry } from '../support/daemon.ts';
import { copyDebian, DebianHost, must } from '../support/debian-host.ts';
import { SLEEP, until } from '../support/engine.ts';
import { type Hosts, startHosts } from '../support/hosts.ts';
import { npmInstall, packBuild } from '../support/install-sdk.ts';
import { natsServerBinary } from '../support/nats.ts';
import { projectFiles, projectRoot, readProjectFile } from '../support/project-files.ts';

const { version } = JSON.parse(readProjectFile('package.json')) as { readonly version: string };

let dir: string;
let hosts: Hosts;
const installed: DebianHost[] = [];

beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'natswarm-npm-'));
  hosts = await startHosts(2);
});
afterAll(async () => {
  await hosts?.down();
  await rm(dir, { recursive: true, force: true });
});

/** Installs it globally in a small Debian that has Node.js and nats-server, and starts it; answers its version. */
async function install(index: number, what: string): Promise<readonly [DebianHost, string]> {
  const root = join(dir, `debian-${index}`);
  await copyDebian(root);
  const local = join(root, 'usr/local');
  for (const program of [process.execPath, natsServerBinary()])
    await must(['cp', program, join(local, 'bin')]);
  await npmInstall('--global', '--prefix', local, '--ignore-scripts=false', what);
  const packages = join(local, 'lib/node_modules');
  // nothing but the package and what its SDK needs
  expect(await readdir(packages)).toEqual(['natswarm']);
  const page = await readdir(join(projectRoot, 'dist/page'));
  expect(await readdir(join(packages, 'natswarm/dist/page'))).toEqual(page);
  const machine = new DebianHost(hosts.host(index), root);
  installed.push(machine);
  await machine.mount();
  await machine.start();
  return [machine, await machine.in('natswarm', '--version')];
}

/** This project as a git repository with one commit, whether the tests run in one or not. */
async function repository(): Promise<readonly [string, string]> {
  const repo = join(dir, 'repository');
  for (const file of projectFiles)
    cpSync(join(projectRoot, file), join(repo, file), { verbatimSymlinks: true });
  const git = ['git', '-C', repo, '-c', 'user.name=test', '-c', 'user.email=test@localhost'];
  await must([...git, 'init', '--quiet']);
  await must([...git, 'add', '--all']);
  await must([...git, 'commit', '--quiet', '--message', 'all']);
  return [repo, await must([...git, 'rev-parse', 'HEAD'])];
}

test('from the tarball and from a git URL, each gives a swarm, and they join', async () => {
  const [first, ofPacked] = await install(1, await packBuild(dir));
  expect(ofPacked.split('+')[0]).toBe(version);
  const [repo, commit] = await repository();
  const [second, ofCloned] = await install(2, `git+file://${repo}`);
  expect(ofCloned).toBe(`${version}+${commit.slice(0, 7)}`);

  for (const machine of [first, second]) {
    await machine.docker('swarm', 'init', '--advertise-addr', machine.host.ip);
    expect(await machine.docker('node', 'ls', '--format', '{{.Status}}')).toBe('Ready');
  }
  const labels = await second.docker('info', '--format', '{{json .Labels}}');
  expect(labels).toContain(`"natswarm.version=${ofCloned}"`);
  await second.docker('swarm', 'leave', '--force');
  const token = await first.docker('swarm', 'join-token', '--quiet', 'worker');
  await second.docker('swarm', 'join', '--token', token, `${first.host.ip}:2377`);
  const versions = await first.docker('node', 'ls', '--format', '{{.EngineVersion}}');
  for (const one of [ofPacked, ofCloned])
    expect(versions).toContain(`natswarm-${one.replace('+', '.')}`);
});

/** The folders that hold installed programs and units are writable copies in there: this machine's own stay as they are. */
const inCopies = `set -e
  mount -t tmpfs tmpfs /mnt
  for dir in /usr/local /etc; do
    mkdir -p /mnt$dir/upper /mnt$dir/work
    mount -t overlay -o lowerdir=$dir,upperdir=/mnt$dir/upper,workdir=/mnt$dir/work overlay $dir
  done
  echo installed > /usr/local/bin/natswarm
  "$@"
  "$@"`;

test('uninstall leaves a container running, and says so; a second time it has nothing to do', async () => {
  const [machine] = installed;
  if (machine === undefined) throw new Error('no swarm');
  const { host } = machine;
  await hosts.loadImage();
  const service = ['service', 'create', '--no-resolve-image', '--detach', '--mode', 'global'];
  await machine.docker(...service, SLEEP);
  const containers = (): Promise<string> => host.engine.mustDocker('ps', '--quiet');
  await until(async () => (await containers()) !== '', 10_000, 'the container');
  const before = await containers();

  const shell = ['unshare', '--mount', 'bash', '-c', inCopies, 'bash'];
  const command = [process.execPath, builtEntry, 'uninstall', '--engine', host.engine.socket];
  const said = await machine.run(...shell, ...command);
  expect(said.match(/^removed .*$/gm)).toEqual(['removed /usr/local/bin/natswarm']);
  expect(said.match(/1 container of the swarm: docker rm/g)).toHaveLength(2);
  expect(await containers()).toBe(before);
});
