// Backups to repositories that hang, refuse deletions, are locked, or are gone. The server is restic's own.

import { type ChildProcess, spawn } from 'node:child_process';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from '@jest/globals';
import { BackupNode } from '../support/backup-node.ts';
import { run, SLEEP, until } from '../support/engine.ts';
import { shellIn } from '../support/volumes.ts';

let node: BackupNode;
const started: ChildProcess[] = [];
beforeAll(async () => {
  node = await BackupNode.start();
});
afterEach(() => {
  for (const child of started.splice(0)) child.kill('SIGKILL');
});
afterAll(() => node?.stop());

function background(argv: readonly string[], env: object = {}): ChildProcess {
  const [program = '', ...args] = [...node.engine.enterNetwork, ...argv];
  const child = spawn(program, args, {
    env: { ...process.env, ...env },
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  started.push(child);
  return child;
}

let ports = 8_000;
async function restServer(...flags: string[]): Promise<{ server: ChildProcess; port: number }> {
  const port = ++ports;
  const server = background([
    'restic-rest-server',
    `--path=${node.repositories}`,
    `--listen=127.0.0.1:${port}`,
    ...flags,
  ]);
  const probe = [...node.engine.enterNetwork, 'bash', '-c', `: </dev/tcp/127.0.0.1/${port}`];
  await until(async () => (await run(probe)).code === 0, 10_000, 'the REST server');
  return { server, port };
}

/** A secret of the volume's name for a server without authentication. */
async function plainServer(name: string, ...flags: string[]): Promise<ChildProcess> {
  const { server, port } = await restServer('--no-auth', ...flags);
  await node.secret(name, `RESTIC_REPOSITORY=rest:http://127.0.0.1:${port}\nRESTIC_PASSWORD=x`);
  return server;
}

test('a backup to an append-only server counts, and the failed retention is a warning', async () => {
  node.cheapRepositories('append');
  await plainServer('append', '--append-only');
  await node.serve('append', 'echo one >table');
  await node.volume('backup', 'append', '--secret=append', '--stop', '--keep=last=1');
  await node.shell('append', 'echo two >table');
  expect(await node.volume('backup', 'append')).toMatch(
    /Warning: expired snapshots were not removed/,
  );
  expect(await node.volume('ls', 'append')).toMatch(/ ago[^]*is complete, but expired snapshots/);
  expect(await node.snapshots('append')).toHaveLength(2);
  expect(await node.restored('append', 'cat table')).toBe('two');
});

test.each(['data', 'config'])(
  'the volume %s, whose name a REST server reserves, is backed up and restored',
  async (name) => {
    // the node creates the repository of the other one
    if (name === 'config') node.cheapRepositories('_config');
    await plainServer(name);
    await node.serve(name, 'echo rows >table');
    await node.volume('backup', name, `--secret=${name}`);
    await node.volume('verify', name);
    expect(await node.restored(name, 'cat table')).toBe('rows');
  },
);

test('a backup counts beside another reader’s lock, and a later one tidies up', async () => {
  node.cheapRepositories('locked');
  await node.serve('locked', 'echo one >table');
  await node.volume('backup', 'locked', '--secret=restic', '--stop', '--keep=last=1');
  const env = { RESTIC_REPOSITORY: `${node.repositories}/locked`, RESTIC_PASSWORD: 'x' };
  const reader = background(['restic', 'backup', '--no-cache', '--stdin'], env);
  await until(
    async () => (await shellIn(env.RESTIC_REPOSITORY, 'ls locks')) !== '',
    20_000,
    'the lock',
  );
  await node.shell('locked', 'echo two >table');
  expect(await node.volume('backup', 'locked')).toMatch(/Warning: expired.*locked/);
  expect(await node.restored('locked', 'cat table')).toBe('two');
  reader.kill('SIGINT');
  await until(
    async () => (await shellIn(env.RESTIC_REPOSITORY, 'ls locks')) === '',
    20_000,
    'its end',
  );
  expect(await node.volume('backup', 'locked')).not.toContain('Warning');
  const stored = JSON.parse(
    await node.restic('locked', 'restic snapshots --no-cache --json --host natswarm'),
  ) as readonly { readonly tags: readonly string[] }[];
  // only the last run is left, with the first pass that the next one compares with
  expect(
    new Set(stored.flatMap(({ tags }) => tags.filter((tag) => tag.startsWith('run=')))).size,
  ).toBe(1);
  expect(stored.filter(({ tags }) => !tags.includes('first-pass')).length).toBeLessThan(2);
});

test('a stale lock is cleared, and the process that has its number now gets no signal', async () => {
  node.cheapRepositories('stale');
  await node.serve('stale', 'echo one >table');
  await node.volume('backup', 'stale', '--secret=restic', '--stop', '--keep=last=1');
  const repository = `${node.repositories}/stale`;
  // restic locks the repository, and is killed. Its number then goes to a process that SIGHUP would end
  const script = `cd ${node.engine.dir}; mkfifo input; exec 3<>input
    restic backup --no-cache --stdin <input & locker=$!
    until [ -n "$(ls ${repository}/locks | grep -v tmp)" ]; do sleep 0.1; done
    kill -KILL $locker; wait
    until echo $((locker - 1)) >/proc/sys/kernel/ns_last_pid; sleep 600 >/dev/null 2>&1 & [ $! = $locker ]; do kill $!; done
    echo $locker`;
  const env = { RESTIC_REPOSITORY: repository, RESTIC_PASSWORD: 'x' };
  const bystander = Number(
    (await run([...node.engine.enter, 'bash', '-c', script], { env })).stdout,
  );
  try {
    expect(await node.volume('backup', 'stale')).not.toContain('Warning');
    expect(await shellIn(repository, 'ls locks')).toBe('');
    expect((await run([...node.engine.enter, 'cat', `/proc/${bystander}/stat`])).stdout).toContain(
      '(sleep) S',
    );
  } finally {
    await run([...node.engine.enter, 'kill', `${bystander}`]);
  }
});

test('an append-only server accepts a new repository, and at its quota fails the backup at once, with its error', async () => {
  await shellIn(node.engine.dir, `mkdir ${node.repositories}.quota`);
  await plainServer(
    'quota',
    '--append-only',
    '--max-size=200000',
    `--path=${node.repositories}.quota`,
  );
  await node.serve('quota', 'head -c 1000000 /dev/urandom >table');
  await expect(node.volume('backup', 'quota', '--secret=quota')).rejects.toThrow(
    'Insufficient Storage',
  );
});

test('repositories that are gone are created again only with consent, which covers all volumes of the run', async () => {
  node.cheapRepositories('left', 'right');
  const mounts = ['left', 'right'].map((name) => `--mount=src=${name},dst=/${name}`);
  await node.daemon.mustDocker(
    ...'service create --no-resolve-image --stop-grace-period=0s --update-monitor=1s --name=pair'.split(
      ' ',
    ),
    ...mounts,
    SLEEP,
  );
  expect(await node.volume('backup', 'left', '--secret=restic')).toContain('Backed up left, right');
  await shellIn(node.repositories, 'rm -r left right');
  await expect(node.volume('backup', 'left')).rejects.toThrow('cannot open the repository');
  expect(await shellIn(node.repositories, 'ls')).not.toMatch(/left|right/);
  expect(await node.volume('backup', 'left', '--new-history')).toContain('Backed up left, right');
  expect(await node.snapshots('left')).toHaveLength(1);
  await expect(node.volume('restore', 'q', '--source=left', '--to=one')).rejects.toThrow(
    'at least two characters',
  );
});

test('a repository whose creation was interrupted is named, and the advice leads out', async () => {
  await node.serve('half', 'echo one >table');
  node.cheapRepositories('half');
  await shellIn(node.repositories, 'rm half/config');
  await expect(node.volume('backup', 'half', '--secret=restic')).rejects.toThrow(
    '/half has a key, but no config file',
  );
  // each retry of the job creates the repository's directories again
  const rejections = async (): Promise<number | undefined> =>
    (await node.daemon.mustDocker('service', 'ps', 'half-backup')).match(/Rejected/g)?.length;
  await until(async () => (await rejections()) === 3, 60_000, 'the last retry');
  await shellIn(node.repositories, 'rm -r half');
  await node.volume('backup', 'half');
  expect(await node.snapshots('half')).toHaveLength(1);
});

test('a backup that relies on a lost file fails, and its advice leads out', async () => {
  node.cheapRepositories('holed');
  await node.serve('holed', 'head -c 99999 /dev/urandom >table');
  await node.volume('backup', 'holed', '--secret=restic', '--stop');
  await shellIn(node.repositories, 'rm $(find holed/data -size +90k)');
  await expect(node.volume('backup', 'holed')).rejects.toThrow('restic repair index');
  expect(await node.volume('ls', 'holed')).toContain('the backup of volume holed has failed');
  await node.volume('cancel', 'holed');
  await node.restic(
    'holed',
    'rm -f $RESTIC_REPOSITORY/locks/*; restic --no-cache repair index; restic --no-cache repair snapshots --forget',
  );
  await node.volume('backup', 'holed');
  expect(await node.restored('holed', 'wc -c <table')).toBe('99999');
});

test('a REST server with a login and a private CA', async () => {
  const { dir } = node.engine;
  const pem = await shellIn(
    dir,
    `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=rest -addext subjectAltName=IP:127.0.0.1 -keyout key.pem -out ca.pem 2>/dev/null
    echo "user:{SHA}$(printf hush | openssl sha1 -binary | base64)" >htpasswd; cat ca.pem`,
  );
  const tls = ['--tls', `--tls-cert=${join(dir, 'ca.pem')}`, `--tls-key=${join(dir, 'key.pem')}`];
  const { port } = await restServer(...tls, `--htpasswd-file=${join(dir, 'htpasswd')}`);
  const settings = `RESTIC_REPOSITORY=rest:https://127.0.0.1:${port}/\nRESTIC_PASSWORD="pw" # note\nRESTIC_REST_USERNAME=user\nRESTIC_REST_PASSWORD=hush\n`;
  await node.secret('inline', `${settings}RESTIC_CACERT="${pem}"\n`);
  await node.secret('path', `${settings}RESTIC_CACERT=${join(dir, 'ca.pem')}\n`);
  await node.secret('untrusted', settings);
  await expect(node.snapshots('private', '--secret=untrusted')).rejects.toThrow('Append the PEM');
  await node.serve('private', 'echo one >table');
  await node.volume('backup', 'private', '--secret=inline', '--stop');
  expect(await node.snapshots('private', '--secret=path')).toHaveLength(1);
  expect(await node.restic('private', 'restic --no-cache dump latest table', 'pw')).toBe('one');
});

test('a server that refuses connections is named within seconds', async () => {
  await node.secret(
    'closed',
    'RESTIC_REPOSITORY=rest:http://me:hush@127.0.0.1:7999\nRESTIC_PASSWORD=x',
  );
  await expect(node.snapshots('any', '--secret=closed')).rejects.toThrow(
    /^(?![^]*hush)[^]*connection refused/,
  );
});

test('a repository that was made with a misread password still opens', async () => {
  await node.restic('misread', 'restic init', '"pw" # note');
  await node.secret(
    'misread',
    `RESTIC_REPOSITORY=${node.repositories}\nRESTIC_PASSWORD="pw" # note\n`,
  );
  await node.serve('misread', 'echo one >table');
  await node.volume('backup', 'misread', '--secret=misread', '--stop');
  expect(await node.restored('misread', 'cat table')).toBe('one');
});

/** Starts a backup whose server freezes as soon as the service is told to stop. */
async function hangingBackup(
  name: string,
  hasRoom: boolean,
  ...args: string[]
): Promise<{ result: Promise<string>; server: ChildProcess }> {
  node.cheapRepositories(name);
  const server = await plainServer(name);
  const script = `trap 'touch stopping; until [ -e frozen ]; do sleep 0.1; done; exit' TERM; cd /data; touch table; sleep 1000 & wait`;
  await node.daemon.mustDocker(
    ...`service create --quiet --no-resolve-image --update-monitor=1s --name=${name} --mount=src=${name},dst=/data ${SLEEP} sh -c`.split(
      ' ',
    ),
    script,
  );
  if (!hasRoom) await node.denyScratch(name);
  const result = node.volume('backup', name, `--secret=${name}`, '--stop', ...args).catch(String);
  await until(async () => (await node.shell(name, 'ls')).includes('stopping'), 30_000, 'the stop');
  expect(await shellIn(node.repositories, `ls ${name}/snapshots`)).not.toBe('');
  const container = await node.container(name);
  server.kill('SIGSTOP');
  await node.shell(name, 'touch frozen');
  await until(async () => (await node.container(name)) !== container, 10_000, 'its end');
  return { result, server };
}

test('a service resumes while the repository hangs, and the backup has the moment of its stop', async () => {
  const { result, server } = await hangingBackup('distant', true);
  await node.untilRunning('distant');
  await node.shell('distant', 'touch later');
  server.kill('SIGCONT');
  expect(await result).toContain('Backed up');
  expect(await node.restored('distant', 'ls')).toBe('frozen\nstopping\ntable');
});

test('without room for a local copy, a service resumes when the repository has hung for 60 s', async () => {
  const { result } = await hangingBackup('stalled', false);
  await node.untilRunning('stalled', 75_000);
  expect(await result).toContain('no progress for 60 s');
});

test('a service resumes at --max-downtime', async () => {
  const { result } = await hangingBackup('limited', false, '--max-downtime=8s');
  await node.untilRunning('limited');
  expect(await result).toContain('maximum downtime of 8 s');
});

test('a service resumes when the backup is cancelled, which is not retried', async () => {
  const { result } = await hangingBackup('cancelled', false);
  await node.volume('cancel', 'cancelled');
  await node.untilRunning('cancelled');
  expect(await result).toContain('was cancelled');
  expect(
    await node.daemon.mustDocker('service', 'ps', '--format={{.DesiredState}}', 'cancelled-backup'),
  ).toBe('Shutdown');
});
