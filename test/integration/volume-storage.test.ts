// Two engines, with rsync and tar between their volumes.

import { createReadStream, existsSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import type { ByteStream } from '../../actors/byte-stream.ts';
import type { VolumeJob } from '../../bus/storage-bodies.ts';
import type { Task } from '../../domain/model/objects.ts';
import type { EngineVolume } from '../../engine/docker-volumes.ts';
import { EngineClient } from '../../engine/engine-client.ts';
import { checkTaskVolumes } from '../../engine/task-volumes.ts';
import { listenForImages } from '../../storage/images/image-listener.ts';
import { LocalVolumes } from '../../storage/volumes/local-volumes.ts';
import {
  copyVolume,
  prepareMove,
  runJob,
  type StorageNode,
  transferInto,
  volumeStorageContract,
} from '../contract/volume-storage.ts';
import { confinementOf, richFiles, richListing } from '../support/volume-copies.ts';
import { shellIn } from '../support/volumes.ts';
import { identity } from '../unit/storage/images/members.ts';
import { type Engine, startEngine, until } from '../support/engine.ts';

interface RealNode extends StorageNode {
  readonly storage: LocalVolumes;
  readonly engine: Engine;
  shell(volume: string, script: string): Promise<string>;
}

let source: RealNode;
let target: RealNode;
const ends: (() => unknown)[] = [];

async function startNode(id: string): Promise<RealNode> {
  const engine = await startEngine({ name: id });
  const [client, peers] = [new EngineClient(engine.socket), identity(id)];
  const storage = new LocalVolumes(client, peers);
  const nothing = (): undefined => undefined;
  const listener = await listenForImages({
    ...peers,
    host: '127.0.0.1',
    port: 0,
    volumes: storage.sender,
    find: nothing,
    report: nothing,
    bytesPerS: 0,
  });
  storage.port = listener.port;
  ends.push(
    () => listener.close(),
    () => client.close(),
    () => engine.stop(),
  );
  const shell = async (Name: string, script: string): Promise<string> =>
    shellIn(
      ((await client.forward('/volumes/create', undefined, { Name })) as EngineVolume).Mountpoint,
      script,
    );
  // neither size nor time shows a change
  const write = (volume: string, text: string): Promise<string> =>
    shell(volume, `echo ${text} >file; touch -d @9 file`);
  return { id, engine, storage, shell, write, read: (volume) => shell(volume, 'cat file') };
}

beforeAll(async () => {
  [source, target] = await Promise.all([startNode('source'), startNode('target')]);
  await source.shell('rich', richFiles(false));
  await source.shell('protected', richFiles(true));
});
afterAll(async () => {
  for (const end of ends) await end();
});

volumeStorageContract(() => [source, target]);

test('a node rejects only a task that is pinned to a copy with the mark of an unknown move', async () => {
  const client = new EngineClient(source.engine.socket);
  ends.push(() => client.close());
  const check = (movedAt?: number): Promise<unknown> =>
    checkTaskVolumes(client.docker, {
      localVolumes: [{ name: 'left', isRequired: true, movedAt }],
    } as unknown as Task);
  const move = transferInto(target, 'left');
  await source.write('left', 'old');
  await move.run(prepareMove);
  await copyVolume(source, move, { isFinal: true });
  await source.storage.mark('left', { nodeId: 'n2', hostname: 'two', at: 1_000 });
  expect(await source.shell('left', 'ls -A')).toBe('file');
  await expect(check(999)).rejects.toThrow('"natswarm volume adopt left --node two"');
  for (const movedAt of [1_000, undefined]) await expect(check(movedAt)).resolves.toBeDefined();
  for (const damage of [
    'ln -sfn "{" ../natswarm-moved',
    'ln -sfn null ../natswarm-moved',
    'rm ../natswarm-moved; touch ../natswarm-moved',
  ]) {
    await source.shell('left', damage);
    await expect(check(999)).resolves.toBeDefined();
    expect(await source.storage.measure('left')).not.toHaveProperty('mark');
  }
});

test('only files and directories on a local disk count as local, wherever a link leads', async () => {
  const dir = await mkdtemp('/var/tmp/natswarm-paths-');
  const socket = createServer().listen(join(dir, 'control'));
  ends.push(
    () => socket.close(),
    () => rm(dir, { recursive: true }),
  );
  await shellIn(
    dir,
    'mkdir data "my data"; touch file; ln -s data near; ln -s /dev/shm memory; ln -s /etc system; ln -s loop loop',
  );
  const expected = {
    data: 'local',
    'my data': 'local',
    file: 'local',
    near: 'local',
    memory: 'other',
    system: 'other',
    control: 'other',
    '../../../etc': 'other',
    loop: 'unknown',
  };
  const classify = async (name: string) => [name, await source.storage.classify(`${dir}/${name}`)];
  expect(Object.fromEntries(await Promise.all(Object.keys(expected).map(classify)))).toEqual(
    expected,
  );
});

async function importInto(volume: string, archive: AsyncIterable<Uint8Array>): Promise<void> {
  const { run } = transferInto(target, volume);
  await run({ ...prepareMove, isMove: false, mayOverwrite: true });
  const send = async (): Promise<void> => {
    let stream!: ByteStream;
    await until(
      () =>
        target.storage.open({ volume, use: 'import' }).then(
          (one) => Boolean((stream = one)),
          () => false,
        ),
      5_000,
      'the import',
    );
    for await (const data of archive) await stream.write(data);
    await stream.end();
  };
  await Promise.all([run({ do: 'import' }), send()]);
  for (const _ of [1, 2]) await run({ do: 'activate' });
}

async function staged(volume: string): Promise<ReturnType<typeof transferInto>> {
  const move = transferInto(target, volume);
  await move.run({ ...prepareMove, mayOverwrite: true });
  await copyVolume(source, move, { isFinal: true });
  return move;
}

test.each([
  ['the intent', ':'],
  ['the first rename', 'mv _data $incoming'],
  ['the second rename', 'mv _data $incoming; mv $target/_data _data'],
  ['the note', 'mv _data $incoming; mv $target/_data _data; ln -s $id $target/natswarm-transfer'],
])('the next daemon completes an exchange that has ended after %s', async (step, script) => {
  const volume = step.replaceAll(' ', '-');
  await source.write(volume, 'new');
  await target.write(volume, 'old');
  const { spare, transferId } = await staged(volume);
  const intent = JSON.stringify({ transferId, incomingId: 'in', outgoingId: 'out' });
  const names = `id=${transferId} incoming=natswarm-incoming-${transferId} target=../${volume}`;
  await target.shell(spare, `cd ..; ln -s '${intent}' natswarm-intent; ${names}; ${script}`);
  const client = new EngineClient(target.engine.socket);
  ends.unshift(() => client.close());
  expect(await new LocalVolumes(client, identity('target')).measure(volume)).toMatchObject({
    dataId: 'in',
  });
  expect([await target.read(volume), await target.read(spare)]).toEqual(['new', 'old']);
});

test('a volume on a disk of its own is exchanged by copying', async () => {
  const dir = await target.shell('disk', 'mount -t tmpfs -o size=8m disk "$PWD"; pwd');
  try {
    await source.write('disk', 'new');
    await target.write('disk', 'old');
    const move = await staged('disk');
    for (const _ of [1, 2]) await move.run({ do: 'activate' });
    expect([await target.read('disk'), await target.read(move.spare)]).toEqual(['new', 'old']);
    await source.shell('disk', 'head -c 9000000 /dev/urandom >large');
    await expect((await staged('disk')).run({ do: 'activate' })).rejects.toThrow('free space');
    expect(await target.shell('disk', 'ls')).toBe('file');
  } finally {
    await shellIn('/', `umount ${dir}`);
  }
});

test('for a leader of 60a07b41, which names no spare, a move is staged all the same', async () => {
  const move = {
    node: target,
    volume: 'earlier',
    run: (job: VolumeJob) => runJob(target, 'earlier', job),
  };
  await source.write('earlier', 'new');
  await target.write('earlier', 'old');
  await move.run({ ...prepareMove, mayOverwrite: true });
  await copyVolume(source, move);
  expect(await target.read('earlier')).toBe('old');
  for (const _ of [1, 2]) await copyVolume(source, move, { isFinal: true });
  expect(await target.read('earlier')).toBe('new');
  expect((await target.storage.list()).filter(([name]) => name.startsWith('earlier'))).toHaveLength(
    1,
  );
});

test.each(['rich', 'protected'])(
  'a move, an exchange across disks and an archive keep all metadata of %s files',
  async (name) => {
    const dir = await target.shell(name, 'mount -t tmpfs disk "$PWD"; pwd');
    try {
      await (await staged(name)).run({ do: 'activate' });
      const { incoming } = await source.storage.open({ volume: name, use: 'export' });
      await importInto(`imported-${name}`, incoming);
      for (const copy of [name, `imported-${name}`])
        expect(await target.shell(copy, richListing)).toBe(await source.shell(name, richListing));
    } finally {
      await shellIn('/', `umount ${dir}`);
    }
  },
);

test('rsync and tar run with few capabilities, and see only their volume', async () => {
  const [from, to] = [
    await source.shell('large', 'head -c 200M /dev/zero >file; pwd'),
    await target.shell('large', 'mount -t tmpfs disk "$PWD"; pwd'),
  ];
  const writing = 'chown dac_override fowner fsetid mknod setfcap';
  const seen = { mayGainPrivileges: false, hasNetwork: false };
  try {
    const moving = staged('large');
    const [sender, receiver, move] = await Promise.all([
      confinementOf(/^rsync --server --daemon/, moving),
      confinementOf(/^rsync .*source::/, moving),
      moving,
    ]);
    expect(sender).toEqual({
      ...seen,
      capabilities: 'dac_override setgid',
      mounts: ['/natswarm-volume ro'],
    });
    expect(receiver).toEqual({ ...seen, capabilities: writing, mounts: ['/natswarm-volume rw'] });
    expect(await confinementOf(new RegExp(`^rsync .*${to}`), move.run({ do: 'activate' }))).toEqual(
      {
        ...seen,
        capabilities: writing,
        mounts: ['/natswarm-volume ro', `${to} rw`],
      },
    );
    const archive = await source.storage.open({ volume: 'large', use: 'export' });
    ends.unshift(() => archive.close());
    expect(await confinementOf(/^tar .*--create/)).toEqual({
      ...seen,
      capabilities: 'dac_override',
      mounts: ['/natswarm-volume ro'],
    });
    archive.close();
  } finally {
    await shellIn(from, `rm file; umount ${to}`);
  }
});

test('a hostile archive writes nothing outside of the volume', async () => {
  const outside = await source.shell('outside', 'pwd');
  const dir = await source.shell(
    'hostile',
    `ln -s ${outside} link; touch x; tar -cPf a.tar link x --transform 's,^x,link/planted,'
    tar -rPf a.tar x --transform 's,^x,../../../../../../../..${outside}/planted,'; pwd`,
  );
  await target.write('victim', 'kept');
  await expect(importInto('victim', createReadStream(join(dir, 'a.tar')))).rejects.toThrow(
    'tar failed',
  );
  expect([existsSync(join(outside, 'planted')), await target.read('victim')]).toEqual([
    false,
    'kept',
  ]);
});

test('a target refuses a source with another identity, and a volume that does not fit', async () => {
  const move = transferInto(target, 'rich');
  await move.run({ ...prepareMove, mayOverwrite: true });
  await expect(copyVolume({ ...source, id: 'expected' }, move)).rejects.toThrow('another node');
  await expect(runJob(target, 'huge', { ...prepareMove, bytes: 1e15 })).rejects.toThrow(
    'free space',
  );
  expect(await target.storage.measure('huge')).toEqual({ size: 'missing' });
});
