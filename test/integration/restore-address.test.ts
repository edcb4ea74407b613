import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { prepareRestore } from '../../workflows/recovery/state-backup.ts';
import type { Config } from '../../daemon/config.ts';
import { NodeFiles } from '../../daemon/node/node-files.ts';
import { FakeEngine } from '../support/http-engine.ts';

test('a bridge of the engine is no address of the host that a backup is restored on', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'natswarm-restore-'));
  const engine = new FakeEngine();
  engine.handle = (req, res) => {
    const networks = [{ IPAM: { Config: [{ Subnet: '172.17.0.0/16' }] } }];
    res.end(JSON.stringify(req.url === '/v1.48/networks' ? networks : {}));
  };
  const engineSocket = join(dir, 'engine.sock');
  await engine.listen(engineSocket);
  const at = (address: string) => [
    { address, family: 'IPv4', internal: false, netmask: '', mac: '', cidr: null } as const,
  ];
  const interfaces = { eth0: at('192.0.2.5'), docker0: at('172.17.0.1') };
  const files = new NodeFiles(join(dir, 'state'));
  const config = { engineSocket, listenAddr: '0.0.0.0:2377', advertiseAddr: '' } as Config;
  expect((await prepareRestore(files, config, interfaces)).advertiseHost).toBe('192.0.2.5');
  await engine.stop();
  await expect(prepareRestore(files, config, interfaces)).rejects.toThrow('--advertise-addr');
  rmSync(dir, { recursive: true });
});
