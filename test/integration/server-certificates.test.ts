import { existsSync, writeFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import type { NodeIdentity } from '../../actors/node/identity.ts';
import { createOwnUsers } from '../../bus/nats/users.ts';
import type { ManagerWiring } from '../../daemon/wiring.ts';
import { createLogger } from '../../daemon/log.ts';
import { startOwnServer } from '../../daemon/manager/start-server.ts';
import { NodeFiles } from '../../daemon/node/node-files.ts';
import { createNKey, seedOf } from '../../pki/mod.ts';
import { until } from '../support/engine.ts';
import { freePort } from '../support/free-port.ts';
import { natsServerBinary, TestPki } from '../support/nats.ts';

let dir = '';
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'natswarm-certificates-'));
});
afterEach(() => rm(dir, { recursive: true }));

test('a certificate that is renewed while the server starts is the one that it uses', async () => {
  const path = (name: string): string => join(dir, name);
  const pki = new TestPki();
  const files = new NodeFiles(path('state'));
  const renew = (): void => {
    const { cert, key, ca } = pki.identity('n1', 'manager');
    files.writeCertificates({ node: cert, key, root: ca });
  };
  renew();
  files.writeKeys({ dataKey: '07'.repeat(32), busIssuerSeed: seedOf(createNKey('account')) });
  // the server waits until the certificate has changed
  const program = `#!/bin/sh
if [ "$1" = -c ]; then
  : > ${path('begun')}
  until [ -e ${path('renewed')} ]; do sleep 0.05; done
fi
exec ${natsServerBinary()} "$@"
`;
  writeFileSync(path('nats-server'), program, { mode: 0o755 });
  const wiring = {
    config: {
      natsServer: path('nats-server'),
      runDir: path('run'),
      busPort: await freePort(),
      wsPort: 0,
      tlsDir: '',
    },
    files,
    logger: createLogger('fatal'),
    users: createOwnUsers(),
  } as unknown as ManagerWiring;
  const identity = {
    nodeId: 'n1',
    clusterId: pki.clusterId,
    generation: 1,
    form: 'alone',
    listenAddr: '127.0.0.1:2377',
  } as NodeIdentity;
  const events: string[] = [];
  const scope = new AbortController();
  const starting = startOwnServer(
    wiring,
    identity,
    () => undefined,
    (event) => events.push(event),
    scope.signal,
  );
  await until(() => existsSync(path('begun')), 5_000, 'the server to begin');
  renew();
  writeFileSync(path('renewed'), '');
  const server = await starting;
  try {
    await until(() => events.includes('bus_server_reloaded'), 5_000, 'the new certificate');
    expect(events).toEqual(['bus_server_up', 'bus_server_reloaded']);
  } finally {
    await server.stop();
  }
});
