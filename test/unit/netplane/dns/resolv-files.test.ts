import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { nameserversIn } from '../../../../netplane/dns/resolv-conf.ts';
import { ResolvFiles } from '../../../../netplane/dns/resolv-files.ts';

const gateway = '10.0.1.1';
let dir: string;
let files: ResolvFiles;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'natswarm-resolv-'));
  files = new ResolvFiles({ resolvDir: dir });
});
afterEach(() => rmSync(dir, { recursive: true }));

function write(...Nameservers: string[]): ReturnType<ResolvFiles['write']> {
  const spec = { ContainerSpec: { Image: 'i', DNSConfig: { Nameservers } }, ForceUpdate: 0 };
  return files.write({ id: 't1', spec }, gateway, ['10.0.1.0/24'], undefined);
}

test.each([
  ['192.0.2.53', [gateway], [gateway, '192.0.2.53', gateway]],
  ['10.0.1.7', ['127.0.0.11', gateway], [gateway, '10.0.1.7', gateway]],
  ['127.0.0.1', ['127.0.0.11', gateway], [gateway, '127.0.0.1', gateway]],
  ['127.0.0.11', [gateway], [gateway, gateway, gateway]],
  [gateway, [gateway], [gateway, gateway, gateway]],
])('with --dns %s, the container asks %j, and the engine %j', async (own, inFile, ofEngine) => {
  const { resolvConf, engineDns } = await write(own);
  expect(nameserversIn(readFileSync(resolvConf, 'utf8'))).toEqual(inFile);
  expect(engineDns.servers).toEqual(ofEngine);
});

test('a container cannot change the record or keep a large copy, and leaves no file behind', async () => {
  const { resolvConf } = await write();
  writeFileSync(resolvConf, Buffer.alloc(1_000_000));
  await files.trim();
  expect(statSync(resolvConf).size).toBe(65_536);
  expect(nameserversIn(readFileSync(join(dir, 't1'), 'utf8'))).toEqual([gateway]);
  await files.remove('t1');
  expect(readdirSync(dir)).toEqual([]);
});
