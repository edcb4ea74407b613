import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals';
import writeFileAtomic from 'write-file-atomic';
import type { NodeIdentity } from '../../../../actors/node/identity.ts';
import { NodeFiles } from '../../../../daemon/node/node-files.ts';
import { keyLifeMs, TunnelKeys } from '../../../../netplane/links/tunnel-keys.ts';
import { keysOf } from '../../../../netplane/links/wireguard.ts';
import { Problems } from '../../../../netplane/problems.ts';
import { generateKeys, newKey, privateKeyToPem } from '../../../../pki/mod.ts';

let [dir, file, runFile] = ['', '', ''];
let files: NodeFiles;
let logged: string[];

const joinAs = (nodeId: string): void => files.writeIdentity({ nodeId } as NodeIdentity);

beforeEach(() => {
  dir = fs.mkdtempSync(join(tmpdir(), 'natswarm-files-'));
  [file, runFile] = [join(dir, 'wireguard.key'), join(dir, 'run.key')];
  files = new NodeFiles(dir);
  logged = [];
  joinAs('n1');
});
afterEach(() => {
  jest.restoreAllMocks();
  fs.rmSync(dir, { recursive: true });
});

/** The keys of a daemon that has just started with these files. */
function keysIn(own = new NodeFiles(dir), nodeId = 'n1'): TunnelKeys {
  const problems = new Problems((event) => logged.push(event));
  const keyStore = own.tunnelKeys.storeOf(nodeId, runFile);
  return new TunnelKeys({ keyStore, problems }, async () => undefined);
}

/** Announces the newest key, and switches to it as when the cluster knows it. */
async function settled(keys: TunnelKeys): Promise<string | undefined> {
  return (await keys.keysFor(await keys.publicKeyToAnnounce()))?.privateKey;
}

const fillDisk = () =>
  jest.spyOn(writeFileAtomic, 'sync').mockImplementation(() => {
    throw new Error('ENOSPC: no space left on device');
  });
const pass = (ms: number): unknown => jest.spyOn(Date, 'now').mockReturnValue(Date.now() + ms);

test('a key survives restarts for 30 days, in a file that only its owner reads', async () => {
  const key = await settled(keysIn());
  expect(fs.statSync(file).mode & 0o777).toBe(0o600);
  pass(keyLifeMs - 3_600_000);
  expect(await settled(keysIn())).toBe(key);
  pass(3_600_000);
  const next = await settled(keysIn());
  expect(next).not.toBe(key);
  expect(await settled(keysIn())).toBe(next);
});

test('a new node ID gets a new key, even if the old file was left', async () => {
  const key = await settled(keysIn());
  joinAs('n2');
  expect(await settled(keysIn(files, 'n2'))).not.toBe(key);
});

test('a node that has left stores no key', async () => {
  const keys = keysIn(files);
  await keys.publicKeyToAnnounce();
  files.wipe();
  await keys.publicKeyToAnnounce();
  expect(fs.readdirSync(dir)).toEqual([]);
});

test.each([
  ['removed', () => fs.rmSync(file)],
  ['empty', () => fs.writeFileSync(file, '')],
  ['without a valid key', () => fs.writeFileSync(file, '{"nodeId":"n1","keys":{"used":"x"}}')],
  ['locked with a lost data key', () => fs.writeFileSync(file, '{"locked":"AAAA"}')],
])('a file that is %s is replaced with a new key', async (_, damage) => {
  const keys = keysIn();
  const key = await settled(keys);
  damage();
  const next = await settled(keys);
  expect(next).not.toBe(key);
  expect(await settled(keysIn())).toBe(next);
});

describe('on a full disk', () => {
  test('a new node has one key, which is stored later', async () => {
    const full = fillDisk();
    const keys = keysIn();
    const key = await settled(keys);
    expect(key).toBeDefined();
    expect(await settled(keys)).toBe(key);
    full.mockRestore();
    await keys.publicKeyToAnnounce();
    expect(await settled(keysIn())).toBe(key);
    expect(logged).toEqual(['network_trouble', 'network_mended']);
  });

  test('no renewal begins, but one that was announced completes', async () => {
    const keys = keysIn();
    const old = await keys.publicKeyToAnnounce();
    pass(keyLifeMs);
    const full = fillDisk();
    expect(await keys.publicKeyToAnnounce()).toBe(old);
    full.mockRestore();
    const next = await keys.publicKeyToAnnounce();
    expect(next).not.toBe(old);
    fillDisk();
    expect((await keys.keysFor(next))?.publicKey).toBe(next);
  });
});

describe('after an upgrade', () => {
  const [used = '', next = ''] = [1, 2].map(() => randomBytes(32).toString('base64'));

  test('the key moves from the run directory, and keeps its age', async () => {
    fs.writeFileSync(runFile, used);
    const writtenAt = new Date(Date.now() - keyLifeMs + 3_600_000);
    fs.utimesSync(runFile, writtenAt, writtenAt);
    expect(await keysIn().publicKeyToAnnounce()).toBe(keysOf(used).publicKey);
    expect(fs.existsSync(runFile)).toBe(false);
    expect(await keysIn().publicKeyToAnnounce()).toBe(keysOf(used).publicKey);
    pass(3_601_000);
    expect(await keysIn().publicKeyToAnnounce()).not.toBe(keysOf(used).publicKey);
  });

  test('a renewal continues, and replaces the key from before a downgrade', async () => {
    await keysIn().publicKeyToAnnounce();
    fs.writeFileSync(runFile, `${used}\n${next}`);
    expect(await keysIn().publicKeyToAnnounce()).toBe(keysOf(next).publicKey);
    expect(await keysIn().keysFor(keysOf(used).publicKey)).toEqual(keysOf(used));
  });

  test('the key stays in the run directory while the disk is full', async () => {
    fs.writeFileSync(runFile, used);
    const full = fillDisk();
    expect(await keysIn().publicKeyToAnnounce()).toBe(keysOf(used).publicKey);
    full.mockRestore();
    expect(await keysIn().publicKeyToAnnounce()).toBe(keysOf(used).publicKey);
  });
});

describe('with autolock', () => {
  const managerKeys = { dataKey: newKey().toString('hex'), busIssuerSeed: 'a seed' };
  const unlockKey = newKey();
  const isInClear = (key = ''): boolean => fs.readFileSync(file, 'utf8').includes(key);
  async function lockedManager(): Promise<string | undefined> {
    const key = privateKeyToPem(generateKeys().privateKey);
    files.writeCertificates({ node: 'certificate', key, root: 'root' });
    files.lock(unlockKey, 5);
    files.writeKeys(managerKeys);
    return settled(keysIn(files));
  }

  test('the key is encrypted, and returns after the unlock, also with another unlock key', async () => {
    const key = await lockedManager();
    expect(isInClear(key)).toBe(false);
    const rotated = newKey();
    files.lock(rotated, 6);
    const restarted = new NodeFiles(dir);
    await expect(keysIn(restarted).publicKeyToAnnounce()).rejects.toThrow('is locked');
    restarted.unlock(rotated);
    expect(await settled(keysIn(restarted))).toBe(key);
  });

  test('a key that was stored in the clear is encrypted at once, and then renewed once', async () => {
    files.writeKeys(managerKeys);
    const keys = keysIn(files);
    const old = await settled(keys);
    files.lock(unlockKey, 5);
    expect(isInClear(old)).toBe(false);
    expect((await keys.keysFor(undefined))?.privateKey).toBe(old);
    const next = await settled(keys);
    expect(next).not.toBe(old);
    expect(isInClear(next)).toBe(false);
    expect(await settled(keys)).toBe(next);
  });

  test('a promoted worker encrypts its key when it gets its data key', async () => {
    files.lock(unlockKey, 5);
    const key = await settled(keysIn(files));
    files.writeKeys(managerKeys);
    expect(isInClear(key)).toBe(false);
  });

  test('an upgrade adopts the key without writing it in the clear or renewing it', async () => {
    const earlier = randomBytes(32).toString('base64');
    fs.writeFileSync(runFile, earlier);
    expect(await lockedManager()).toBe(keysOf(earlier).privateKey);
    expect(isInClear(earlier)).toBe(false);
  });

  test.each([
    ['autolock is turned off', () => files.lock(undefined, 6)],
    ['the manager is demoted', () => files.wipeManager()],
  ])('the key stays when %s', async (_, change) => {
    const key = await lockedManager();
    change();
    expect(await settled(keysIn())).toBe(key);
  });
});
