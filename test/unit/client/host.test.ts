import { afterEach, expect, test } from '@jest/globals';
import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connectTo, hostFrom } from '../../../client/host.ts';

const dirs: string[] = [];
afterEach(() => {
  for (const dir of dirs.splice(0)) rmSync(dir, { recursive: true });
});

/** What the docker CLI keeps of a context that is the current one. */
function dockerConfig(name: string, host: string): string {
  const dir = mkdtempSync(join(tmpdir(), 'natswarm-docker-'));
  dirs.push(dir);
  const id = createHash('sha256').update(name).digest('hex');
  mkdirSync(join(dir, 'contexts', 'meta', id), { recursive: true });
  writeFileSync(join(dir, 'config.json'), JSON.stringify({ currentContext: name }));
  const meta = { Name: name, Endpoints: { docker: { Host: host } } };
  writeFileSync(join(dir, 'contexts', 'meta', id, 'meta.json'), JSON.stringify(meta));
  return dir;
}

test('a flag wins over NATSWARM_HOST, that over DOCKER_HOST, that over the context, that over the default', () => {
  const env: Record<string, string> = {
    NATSWARM_HOST: 'unix:///ours',
    DOCKER_HOST: 'unix:///docker',
    DOCKER_CONFIG: dockerConfig('far', 'unix:///far'),
  };
  const found = (flag?: string): string => hostFrom(flag, env).url;
  expect(found('unix:///flag')).toBe('unix:///flag');
  expect(found('/flag')).toBe('unix:///flag');
  expect(found()).toBe('unix:///ours');
  env['NATSWARM_HOST'] = '';
  expect(found()).toBe('unix:///docker');
  delete env['DOCKER_HOST'];
  expect(hostFrom(undefined, env)).toMatchObject({ url: 'unix:///far', dockerContext: 'guessed' });
  env['DOCKER_CONTEXT'] = 'default';
  expect(found()).toBe('unix:///run/natswarm.sock');
});

test('of the addresses that a daemon serves its socket is asked', () => {
  const env = { NATSWARM_HOST: 'tcp://0.0.0.0:2376, unix:///ours' };
  expect(hostFrom(undefined, env).url).toBe('unix:///ours');
});

test('TLS is used as the docker CLI does', () => {
  const env = { DOCKER_HOST: 'tcp://h:2376', DOCKER_TLS_VERIFY: '1', DOCKER_CERT_PATH: '/certs' };
  expect(hostFrom(undefined, env).tls).toEqual({ dir: '/certs', isUnchecked: false });
  expect(hostFrom(undefined, { DOCKER_HOST: 'tcp://h:2375' }).tls).toBeUndefined();
});

test('an address of another kind is refused, saying where it comes from', () => {
  const host = hostFrom(undefined, { DOCKER_HOST: 'ftp://me@h' });
  expect(() => connectTo(host)).toThrow(
    '"ftp://me@h" (DOCKER_HOST) is not a supported daemon address',
  );
});
