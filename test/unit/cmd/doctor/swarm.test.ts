import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { swarmFindings } from '../../../../cmd/doctor/swarm.ts';

test('the troubles of the swarm are warnings, and the stream ends after its first line', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'natswarm-doctor-'));
  const trouble = {
    key: 'k',
    kind: 'service-short',
    title: 'web',
    what: 'has 1/2 replicas running',
  };
  const troubles = [{ ...trouble, why: 'Add a node.' }];
  const notices = [{ kind: 'volume-warning', title: 'volume data', what: 'is split', why: '' }];
  const server = createServer((req, res) => {
    res.writeHead(req.url === '/natswarm/watch' ? 200 : 404);
    // a manager goes on sending changes
    res.write(`${JSON.stringify({ kind: 'whole', troubles, notices })}\n`);
  });
  try {
    const path = join(dir, 'socket');
    await once(server.listen(path), 'listening');
    const closed = once(server, 'connection').then(([socket]) => once(socket, 'close'));
    expect(await swarmFindings({ url: `unix://${path}`, from: 'the test' })).toEqual([
      {
        id: 'service-short',
        of: 'web',
        verdict: 'warning',
        said: 'has 1/2 replicas running',
        todo: 'Add a node.',
      },
      { id: 'volume-warning', of: 'volume data', verdict: 'warning', said: 'is split' },
    ]);
    await closed;
  } finally {
    server.close();
    rmSync(dir, { recursive: true });
  }
});
