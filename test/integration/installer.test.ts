// The installer's choice of sources, with the real apt and dpkg in a small Debian that poses as each system. Packages and releases
// come from a local server.

import { createHash } from 'node:crypto';
import { once } from 'node:events';
import {
  appendFileSync,
  createReadStream,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { restic as resticRequirement } from '../../cmd/doctor/programs.ts';
import { requirements } from '../../domain/common/requirements.ts';
import { bareRoot } from '../support/bare-root.ts';
import { must } from '../support/debian-host.ts';
import { run } from '../support/engine.ts';
import { installerValue } from '../support/project-files.ts';

const dir = mkdtempSync(join(tmpdir(), 'natswarm-installer-'));
const { oldest } = requirements.natsServer;
const preferred = installerValue('NATS_PREFERRED');
const preferredRestic = installerValue('RESTIC_PREFERRED');
const server = createServer(({ url = '' }, res) => {
  // This mirror sends its archives so slowly that they never finish, but never times out either.
  if (url.startsWith('/slow/') && /\.(gz|bz2)$/.test(url)) {
    const timer = setInterval(() => res.write('x'), 100);
    res.on('close', () => clearInterval(timer));
    return;
  }
  createReadStream(join(dir, 'www', url))
    .on('error', () => res.writeHead(404).end())
    .pipe(res);
});
const nats = 'usr/local/lib/natswarm/bin/nats-server';
const restic = 'usr/local/lib/natswarm/bin/restic';
const suite = 'etc/apt/sources.list.d/natswarm.sources';

function put(path: string, text: string): void {
  mkdirSync(dirname(join(dir, path)), { recursive: true });
  writeFileSync(join(dir, path), text, { mode: 0o755 });
}
const printing = (text: string): string => `#!/bin/sh\necho ${text}\n`;

/** An archive whose packages contain programs that print their version. */
async function archive(
  name: string,
  docker: string,
  node = '20.19.2',
  postinst = 'true',
): Promise<void> {
  const packages = {
    'docker.io': ['dockerd', 'docker'],
    'wireguard-tools': ['wg'],
    rsync: ['rsync'],
    'wireguard-go': ['wireguard-go'],
    'busybox-static': ['busybox'],
  };
  for (const [Package, programs] of Object.entries(packages))
    await pack(name, Package, docker, programs, postinst);
  await pack(name, 'restic', '0.14.0');
  await pack(name, 'nodejs', node, ['node']);
  for (const library of ['ca-certificates', 'libatomic1']) await pack(name, library, '1', []);
  await publish(name, '.', ['jammy', 'noble', 'bookworm', 'trixie']);
}

async function pack(
  folder: string,
  name: string,
  version: string,
  programs: readonly string[] = [name],
  postinst = 'true',
): Promise<void> {
  put(
    `${name}/DEBIAN/control`,
    `Package: ${name}\nVersion: ${version}\nArchitecture: all\nMaintainer: test\nDescription: test\n`,
  );
  put(`${name}/DEBIAN/postinst`, `#!/bin/sh\n${postinst}\n`);
  for (const program of programs) put(`${name}/usr/bin/${program}`, printing(version));
  mkdirSync(join(dir, 'www', folder), { recursive: true });
  await must(['dpkg-deb', '--build', join(dir, name), join(dir, 'www', folder)]);
}

/** Lists the packages in a folder of the archive as the contents of these suites. */
async function publish(name: string, folder: string, codenames: readonly string[]): Promise<void> {
  const index = await must(['env', '-C', join(dir, 'www', name), 'dpkg-scanpackages', folder]);
  for (const codename of codenames)
    put(`www/${name}/dists/${codename}/main/binary-all/Packages`, `${index}\n`);
}

/** Adds forky, with a current restic. The installer's source for it is not marked as trusted, so apt needs `unsigned`. */
async function addForky(name: string): Promise<void> {
  await pack(`${name}/forky`, 'restic', resticRequirement.oldest);
  await publish(name, 'forky', ['forky']);
  const index = 'main/binary-all/Packages';
  const path = `www/${name}/dists/forky/${index}`;
  put(
    `www/${name}/dists/forky/Release`,
    `Codename: forky\nDate: ${new Date(0).toUTCString()}\nArchitectures: all\nComponents: main\n` +
      `SHA256:\n ${sha256(path)} ${statSync(join(dir, path)).size} ${index}\n`,
  );
}
const unsigned = {
  'etc/apt/apt.conf.d/unsigned':
    'Acquire::AllowInsecureRepositories "true";\nAPT::Get::AllowUnauthenticated "true";\n',
};

const sha256 = (path: string, damage = ''): string =>
  createHash('sha256')
    .update(readFileSync(join(dir, path)))
    .update(damage)
    .digest('hex');

/** The upstream releases of nats-server and restic, with their real file names and formats. */
async function release(
  name: string,
  {
    natsVersion = preferred,
    resticVersion = preferredRestic,
    damage = '',
    program = printing,
  } = {},
): Promise<void> {
  for (const arch of ['amd64', 'arm64']) {
    const tarball = `www/${name}/v${natsVersion}/nats-server-v${natsVersion}-linux-${arch}.tar.gz`;
    put('release/nats-server', program(`v${natsVersion} ${arch}`));
    put(tarball, '');
    await must(['tar', '-czf', join(dir, tarball), '-C', dir, 'release']);
    const file = `www/${name}/v${resticVersion}/restic_${resticVersion}_linux_${arch}`;
    put(file, program(`restic ${resticVersion} ${arch}`));
    await must(['bzip2', join(dir, file)]);
    for (const path of [tarball, `${file}.bz2`])
      appendFileSync(
        join(dir, dirname(path), 'SHA256SUMS'),
        `${sha256(path, damage)}  ${basename(path)}\n`,
      );
  }
}

async function nodeRelease(name: string, program: string, damage = '', major = 26): Promise<void> {
  const tarball = `www/${name}/latest-v${major}.x/node-v${major}.1.0-linux-x64.tar.gz`;
  put('node/bin/node', program);
  put(tarball, '');
  await must(['tar', '-czf', join(dir, tarball), '-C', dir, 'node']);
  put(`${dirname(tarball)}/SHASUMS256.txt`, `${sha256(tarball, damage)}  ${basename(tarball)}\n`);
}

beforeAll(async () => {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  await archive('current', '28.2.2');
  await addForky('current');
  await archive('outdated', '24.0.7', '18.19.0');
  await pack('future', 'nats-server', '9.0.0');
  await archive('future', '28.2.2', '28.1.0');
  await archive('broken', '28.2.2', undefined, 'false');
  await release('releases');
  await release('tampered', { damage: 'x' });
  await release('unusable', { program: () => '#!/missing/loader\n' });
  await release('earlier', { natsVersion: oldest, resticVersion: resticRequirement.oldest });
  await release('slow');
  await nodeRelease('releases', printing('v26.1.0'));
  await nodeRelease('tampered', printing('v26.1.0'), 'x');
  await nodeRelease('releases', printing('v28.1.0'), '', 28);
  await nodeRelease('slow', printing('v26.1.0'));
  await nodeRelease('mislabelled', printing('v28.1.0'));
  put('www/empty/latest-v26.x/SHASUMS256.txt', 'Not a list of checksums');
  await nodeRelease('unusable', '#!/missing/loader\n');
});
afterAll(() => {
  server.close();
  rmSync(dir, { recursive: true });
});

async function install(
  system: string,
  {
    packages = 'current',
    releases = 'releases',
    files = {},
    before = ':',
    command = 'install_servers',
  } = {},
) {
  const [id, codename, arch] = system.split(' ');
  const root = join(dir, 'root');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const mirror = `${url}/${releases}`;
  // undoing the last test's changes is much cheaper than a new copy
  await must(['rsync', '-aH', '--numeric-ids', '--delete', `${await bareRoot()}/`, root]);
  await must(['dpkg', `--root=${root}`, '--purge', 'wireguard-tools', 'wireguard-go']);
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
      { env: { NATS_RELEASES: mirror, RESTIC_RELEASES: mirror, NODE_RELEASES: mirror } },
    );
  const result = await inside(`. /root/lib.sh; ${before}; ${command}`);
  expect(await inside('apt-get update')).toMatchObject({ code: 0 });
  return {
    ...result,
    inside,
    added: [suite, nats, restic, 'usr/bin/wg'].filter((path) => existsSync(join(root, path))),
  };
}

const docker = { 'usr/bin/dockerd': printing('28.0.0'), 'usr/bin/docker': printing('28.0.0') };
const currentRestic = { 'usr/bin/restic': printing(preferredRestic) };

test.each([
  ['ubuntu jammy amd64', {}],
  [
    'ubuntu noble arm64',
    { [suite]: '# Written by natswarm. An earlier version left this.\nTypes: deb\n' },
  ],
  ['debian bookworm arm64', docker],
  ['debian trixie amd64', docker],
])('%s gets the upstream nats-server and restic, and no foreign suite', async (system, files) => {
  const { inside, ...result } = await install(system, { files });
  expect(result).toMatchObject({ code: 0, added: [nats, restic, 'usr/bin/wg'] });
  for (const program of [nats, restic])
    expect((await inside(`/${program}`)).stdout).toContain(system.slice(-5));
  expect(await inside('command -v bzip2')).toMatchObject({ code: 1 });
});

test('a Debian that lacks only WireGuard gets no suite', async () => {
  const files = { ...docker, ...currentRestic, 'usr/bin/nats-server': printing(preferred) };
  expect(await install('debian bookworm amd64', { files })).toMatchObject({
    code: 0,
    added: ['usr/bin/wg'],
  });
});

const newerNats = { ...docker, ...currentRestic, 'usr/bin/nats-server': printing('9.0.0') };

test.each([
  ['in apt', preferred, { packages: 'future', files: currentRestic }],
  ['on the PATH', preferred, { files: newerNats }],
  [
    'in apt, without the release',
    '9.0.0',
    { packages: 'future', releases: 'missing', files: currentRestic },
  ],
  ['on the PATH, with a damaged release', '9.0.0', { files: newerNats, releases: 'tampered' }],
])('a first installation with a newer nats-server %s uses %s', async (_, used, sources) => {
  const { code, stdout } = await install('ubuntu noble amd64', sources);
  expect(code).toBe(0);
  expect(stdout).toContain(`\nnats-server ${used} (`);
  expect(stdout.includes('without fast elections')).toBe(used !== preferred);
});

test.each([nats, 'var/lib/natswarm/node.json', 'etc/systemd/system/natswarm.service'])(
  'a server that has /%s keeps its newer nats-server',
  async (path) => {
    const files = { ...newerNats, [path]: printing('9.0.0') };
    expect(await install('ubuntu noble amd64', { files })).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('\nnats-server 9.0.0 ('),
    });
  },
);

const oldestVersions = [oldest, resticRequirement.oldest];

test.each([
  ['releases', [preferred, preferredRestic]],
  ['missing', oldestVersions],
  ['tampered', oldestVersions],
  ['unusable', oldestVersions],
  ['slow', oldestVersions],
])(
  'an upgrade with the mirror "%s" ends with nats-server and restic %j',
  async (releases, versions) => {
    const files = {
      ...docker,
      [nats]: printing(oldest),
      [restic]: printing(resticRequirement.oldest),
    };
    const before = releases === 'slow' ? 'NODE_UPDATE_SECONDS=2' : ':';
    const { inside, code, stdout } = await install('ubuntu noble amd64', {
      releases,
      files,
      before,
    });
    expect(code).toBe(0);
    expect(stdout).not.toContain('warning');
    expect((await inside(`/${nats}; /${restic}`)).stdout.match(/\d+\.\d+\.\d+/g)).toEqual(versions);
    expect(await inside(`test -e /${dirname(nats)}/trial`)).toMatchObject({ code: 1 });
  },
);

test('a mirror that has only the minimum versions still serves a first installation', async () => {
  const { inside, code } = await install('ubuntu noble amd64', { releases: 'earlier' });
  expect(code).toBe(0);
  expect((await inside(`/${nats}; /${restic}`)).stdout.match(/\d+\.\d+\.\d+/g)).toEqual(
    oldestVersions,
  );
});

/** Holds one of apt's locks, and releases it when the installer has started to wait. */
const holding = (lock: string): string => `
  perl -MFcntl -e 'open(my $f, ">", "${lock}") or die; my $l = pack("ssx4qqix4", F_WRLCK, 0, 0, 0, 0);
    fcntl($f, F_SETLK, $l) or die; open(my $h, ">", "/held"); select(undef, undef, undef, 0.1) until -e "/release"' >/dev/null &
  until [ -e /held ]; do sleep 0.1; done
  trap 'touch /release; wait' EXIT`;
const releasing = 'step() { say "$*"; [[ $* != waiting* ]] || touch /release; }';

test.each(['lib/apt/lists/lock', 'cache/apt/archives/lock', 'lib/dpkg/lock-frontend'])(
  'the installer waits while another process holds /var/%s',
  async (lock) => {
    const before = `${holding(`/var/${lock}`)}; ${releasing}`;
    expect(await install('ubuntu noble amd64', { before })).toMatchObject({
      code: 0,
      stderr: expect.stringContaining('for another apt process'),
      added: [nats, restic, 'usr/bin/wg'],
    });
  },
);

test('the wait for another apt process is limited', async () => {
  const before = `${holding('/var/lib/apt/lists/lock')}; APT_WAIT_SECONDS=1`;
  expect(await install('ubuntu noble amd64', { before })).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('Could not get lock'),
    added: [],
  });
});

test.each([
  [
    'debian trixie',
    { 'docker.io': '26.1.5', containerd: '1.7.24', tini: '0.19.0-3' },
    '"apt-get remove containerd docker.io tini"',
  ],
  ['debian bookworm', { tini: '0.19.0-1' }, '"apt-get remove tini"'],
  ['ubuntu noble', { 'docker-ce': '27.5.1' }, 'Docker Engine 27.5.1 is too old'],
  ['ubuntu noble', { 'podman-docker': '4.9.3' }, '"apt-get remove podman-docker"'],
])('%s with %j is refused with the remedy before apt runs', async (system, packages, remedy) => {
  const status = Object.entries(packages).map(
    ([name, version]) =>
      `Package: ${name}\nStatus: install ok installed\nVersion: ${version}\nArchitecture: all\nMaintainer: test\nDescription: test\n\n`,
  );
  const engine = Object.entries(packages).find(([name]) => name.startsWith('docker'))?.[1];
  const files = { status: status.join(''), ...(engine && { 'usr/bin/dockerd': printing(engine) }) };
  const before = 'cat /status >>/var/lib/dpkg/status';
  expect(await install(`${system} amd64`, { files, before })).toMatchObject({
    code: 1,
    stdout: '',
    stderr: expect.stringContaining(remedy),
    added: [],
  });
});

const withNats = { ...docker, 'usr/bin/nats-server': printing(preferred) };
const withOldRestic = { ...withNats, 'usr/bin/restic': printing('0.14.0') };

test.each([
  ['releases', preferredRestic],
  ['missing', resticRequirement.oldest],
])(
  "an upgrade adds a current restic, and keeps the system's restic and apt sources (upstream: %s)",
  async (releases, version) => {
    const files = { ...withOldRestic, ...unsigned };
    const { inside, ...result } = await install('debian bookworm amd64', { releases, files });
    expect(result).toMatchObject({ code: 0, added: [restic, 'usr/bin/wg'] });
    expect((await inside(`/${restic}`)).stdout).toContain(version);
    expect((await inside('/usr/bin/restic')).stdout).toContain('0.14.0');
  },
);

test.each([
  ['ubuntu noble amd64', 'tampered', 'does not match its checksum', withOldRestic],
  ['ubuntu noble amd64', 'missing', 'could not download restic', withNats],
  ['debian bookworm amd64', 'missing', 'could not download restic', withOldRestic],
])(
  "%s continues with a warning and the distribution's restic if the release is %s",
  async (system, releases, error, files) => {
    const { inside, ...result } = await install(system, { packages: 'outdated', releases, files });
    expect(result).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('warning: restic'),
      stderr: expect.stringContaining(error),
      added: ['usr/bin/wg'],
    });
    expect((await inside('restic')).stdout).toContain('0.14.0');
  },
);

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

const privateNode = 'usr/local/lib/natswarm/bin/node';

test.each([
  { path: '', installed: '', packages: 'current', used: '26.1.0' },
  { path: '', installed: '', packages: 'future', used: '28.1.0' },
  { path: 'usr/bin/node', installed: '26.0.0', packages: 'current', used: '26.0.0' },
  { path: 'usr/bin/node', installed: '20.1.0', packages: 'future', used: '26.1.0' },
  { path: privateNode, installed: '24.9.0', packages: 'future', used: '26.1.0' },
])(
  'a server with Node.js "$installed" and $packages packages uses Node.js $used',
  async ({ path, installed, packages, used }) => {
    const files = installed ? { [path]: printing(installed) } : {};
    const command = 'install_node; node';
    const { code, stdout } = await install('debian trixie amd64', { packages, files, command });
    expect(code).toBe(0);
    expect(stdout.trim().split('\n').at(-1)).toContain(used);
  },
);

test('a minimal server gets the library that the release of Node.js needs', async () => {
  const result = await install('debian trixie amd64', {
    files: { 'etc/ssl/certs/ca-certificates.crt': 'present' },
    before: 'dpkg --purge libatomic1',
    command: 'install_node; dpkg --status libatomic1',
  });
  expect(result).toMatchObject({ code: 0, stdout: expect.stringContaining('ok installed') });
});

test.each(['missing', 'tampered', 'unusable'])(
  'with the mirror "%s", the installation fails, and the running release keeps its older Node.js',
  async (releases) => {
    const files = { [privateNode]: printing('v24.9.0') };
    const sources = { releases, files, command: 'install_node' };
    const { inside, ...result } = await install('debian trixie amd64', sources);
    expect(result).toMatchObject({ code: 1, stderr: expect.stringContaining('set NODE_RELEASES') });
    expect((await inside(`/${privateNode}`)).stdout).toBe('v24.9.0\n');
  },
);

test.each([
  { installed: 'v26.0.9', releases: 'releases', used: 'v26.1.0', warnings: [] },
  { installed: 'v28.0.0', releases: 'releases', used: 'v28.1.0', warnings: [] },
  { installed: 'v26.10.0', releases: 'releases', used: 'v26.10.0', warnings: [] },
  // The archive of the installed version is not downloaded, so its damage goes unnoticed.
  { installed: 'v26.1.0', releases: 'tampered', used: 'v26.1.0', warnings: [] },
  ...Object.entries({
    missing: 'Failed to fetch',
    empty: 'lists no Node.js 26',
    tampered: 'does not match its checksum',
    unusable: 'does not run on this system',
    mislabelled: 'the archive of Node.js 26.1.0 contains',
    slow: 'did not finish within 2 s',
  }).map(([releases, cause]) => ({
    installed: 'v26.0.9',
    releases,
    used: 'v26.0.9',
    warnings: [expect.stringContaining(cause)],
  })),
])(
  'the private Node.js $installed is $used after an upgrade with the mirror "$releases"',
  async ({ installed, releases, used, warnings }) => {
    const files = {
      [privateNode]: printing(installed),
      'usr/bin/node': printing('v28.0.0'),
      'etc/ssl/certs/ca-certificates.crt': 'present',
      'etc/environment': releases === 'slow' ? 'NODE_UPDATE_SECONDS=2\n' : '',
    };
    const sources = { releases, files, command: 'install_node' };
    const { code, stdout, inside } = await install('debian trixie amd64', sources);
    expect(code).toBe(0);
    expect(stdout).toMatch(/^==> checking for a Node.js update/);
    expect(stdout.match(/^warning: could not update Node.js.*/gm) ?? []).toEqual(warnings);
    const after = await inside(`/${privateNode}; /usr/bin/node; ls /${dirname(privateNode)}`);
    expect(after.stdout).toBe(`${used}\nv28.0.0\nnode\n`);
  },
);

test('a link in place of the private Node.js is not updated', async () => {
  const result = await install('debian trixie amd64', {
    files: { 'usr/bin/node': printing('v26.0.9') },
    before: 'mkdir -p "$NATSWARM_BIN"; ln -s /usr/bin/node "$NATSWARM_BIN"',
    command: 'install_node; node',
  });
  expect(result).toMatchObject({ code: 0, stdout: 'v26.0.9\n' });
});

test('the installation fails if no source has a Node.js that works', async () => {
  const sources = { packages: 'outdated', releases: 'missing', command: 'install_node' };
  expect(await install('debian bookworm amd64', sources)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('could not download Node.js'),
  });
});

test('a mirror in /etc/environment is used although sudo has not passed it on', async () => {
  const files = { 'etc/environment': 'LANG=C\n  NODE_RELEASES="http://own.test/node"\n' };
  const { inside } = await install('debian trixie amd64', { files, command: ':' });
  const show = '. /root/lib.sh; echo "$NODE_RELEASES"';
  expect((await inside(`unset NODE_RELEASES; ${show}`)).stdout).toBe('http://own.test/node\n');
  expect((await inside(show)).stdout).not.toContain('own.test');
});
