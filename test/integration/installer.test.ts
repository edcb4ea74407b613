// The installer's choice of sources, with the real apt and dpkg in a small Debian that poses as each system. Packages and releases
// come from a local server.

import { createHash } from 'node:crypto';
import { once } from 'node:events';
import {
  createReadStream,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { requirements } from '../../domain/requirements.ts';
import { copyDebian, must } from '../support/debian-host.ts';
import { run } from '../support/engine.ts';

const dir = mkdtempSync(join(tmpdir(), 'natswarm-installer-'));
const { oldest } = requirements.natsServer;
const server = createServer(({ url = '' }, res) =>
  createReadStream(join(dir, 'www', url))
    .on('error', () => res.writeHead(404).end())
    .pipe(res),
);
const nats = 'usr/local/lib/natswarm/bin/nats-server';
const suite = 'etc/apt/sources.list.d/natswarm.sources';

function put(path: string, text: string): void {
  mkdirSync(dirname(join(dir, path)), { recursive: true });
  writeFileSync(join(dir, path), text, { mode: 0o755 });
}
const printing = (text: string): string => `#!/bin/sh\necho ${text}\n`;

/** An archive whose packages contain programs that print their version. */
async function archive(name: string, docker: string, postinst = 'true'): Promise<void> {
  const packages = {
    'docker.io': ['dockerd', 'docker'],
    'wireguard-tools': ['wg'],
    rsync: ['rsync'],
    restic: ['restic'],
    'wireguard-go': ['wireguard-go'],
    'busybox-static': ['busybox'],
  };
  for (const [Package, programs] of Object.entries(packages)) {
    put(
      `${Package}/DEBIAN/control`,
      `Package: ${Package}\nVersion: ${docker}\nArchitecture: all\nMaintainer: test\nDescription: test\n`,
    );
    put(`${Package}/DEBIAN/postinst`, `#!/bin/sh\n${postinst}\n`);
    for (const program of programs) put(`${Package}/usr/bin/${program}`, printing(docker));
    mkdirSync(join(dir, 'www', name), { recursive: true });
    await must(['dpkg-deb', '--build', join(dir, Package), join(dir, 'www', name)]);
  }
  const index = await must(['env', '-C', join(dir, 'www', name), 'dpkg-scanpackages', '.']);
  for (const codename of ['jammy', 'noble', 'bookworm', 'trixie'])
    put(`www/${name}/dists/${codename}/main/binary-all/Packages`, `${index}\n`);
}

async function release(name: string, damage = ''): Promise<void> {
  const sums: string[] = [];
  for (const arch of ['amd64', 'arm64']) {
    const file = `nats-server-v${oldest}-linux-${arch}.tar.gz`;
    const path = `www/${name}/v${oldest}/${file}`;
    put('release/nats-server', printing(`v${oldest} ${arch}`));
    put(path, '');
    await must(['tar', '-czf', join(dir, path), '-C', dir, 'release']);
    sums.push(
      `${createHash('sha256')
        .update(readFileSync(join(dir, path)))
        .update(damage)
        .digest('hex')}  ${file}\n`,
    );
  }
  put(`www/${name}/v${oldest}/SHA256SUMS`, sums.join(''));
}

beforeAll(async () => {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  await archive('current', '28.2.2');
  await archive('outdated', '24.0.7');
  await archive('broken', '28.2.2', 'false');
  await release('releases');
  await release('tampered', 'x');
});
afterAll(() => {
  server.close();
  rmSync(dir, { recursive: true });
});

async function install(
  system: string,
  { packages = 'current', releases = 'releases', files = {} } = {},
) {
  const [id, codename, arch] = system.split(' ');
  const root = join(dir, 'root');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  rmSync(root, { recursive: true, force: true });
  await copyDebian(root);
  const all = {
    'usr/lib/os-release': `ID=${id}\nVERSION_CODENAME=${codename}\n`,
    'etc/apt/sources.list': `deb [trusted=yes arch=all] ${url}/${packages} ${codename} main\n`,
    'usr/local/bin/dpkg': `#!/bin/sh\n[ "$1" = --print-architecture ] && echo ${arch} || exec /usr/bin/dpkg "$@"\n`,
    'root/lib.sh': readFileSync('deploy/lib.sh', 'utf8'),
    ...files,
  };
  for (const [path, text] of Object.entries(all)) put(`root/${path}`, text);
  const inside = (script: string) =>
    run(
      [
        'unshare',
        '--mount-proc',
        `--root=${root}`,
        'bash',
        '--norc',
        '-euo',
        'pipefail',
        '-c',
        `PATH=/usr/local/bin:$PATH; ${script}`,
      ],
      { env: { NATS_RELEASES: `${url}/${releases}` } },
    );
  const result = await inside('. /root/lib.sh; install_servers');
  expect(await inside('apt-get update')).toMatchObject({ code: 0 });
  return {
    ...result,
    inside,
    added: [suite, nats, 'usr/bin/wg'].filter((path) => existsSync(join(root, path))),
  };
}

const docker = { 'usr/bin/dockerd': printing('28.0.0'), 'usr/bin/docker': printing('28.0.0') };

test.each([
  ['ubuntu jammy amd64', {}],
  [
    'ubuntu noble arm64',
    { [suite]: '# Written by natswarm. An earlier version left this.\nTypes: deb\n' },
  ],
  ['debian bookworm arm64', docker],
  ['debian trixie amd64', docker],
])('%s gets the upstream nats-server, and no foreign suite', async (system, files) => {
  const { inside, ...result } = await install(system, { files });
  expect(result).toMatchObject({ code: 0, added: [nats, 'usr/bin/wg'] });
  expect((await inside(`/${nats}`)).stdout).toContain(system.slice(-5));
});

test('a Debian that lacks only WireGuard gets no suite', async () => {
  const files = { ...docker, 'usr/bin/nats-server': printing(oldest) };
  expect(await install('debian bookworm amd64', { files })).toMatchObject({
    code: 0,
    added: ['usr/bin/wg'],
  });
});

test.each([
  ['ubuntu noble amd64', { releases: 'tampered' }, 'does not match its checksum'],
  ['ubuntu noble amd64', { releases: 'missing' }, 'could not download nats-server'],
  ['ubuntu jammy amd64', { packages: 'outdated' }, 'apt has no Docker Engine 28'],
  ['ubuntu jammy amd64', { packages: 'broken' }, 'was undone'],
  ['debian bookworm amd64', { packages: 'outdated' }, 'was undone'],
])('a failure on %s with %j leaves nothing behind', async (system, sources, error) => {
  expect(await install(system, sources)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining(error),
    added: [],
  });
});
