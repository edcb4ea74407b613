import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { volumeFindings } from '../../../../cmd/doctor/volumes.ts';

test('a daemon of an earlier release has no notices, and its volume warnings are still shown', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'natswarm-doctor-'));
  const server = createServer((req, res) => {
    if (req.url !== '/natswarm/volumes') res.writeHead(404).end('{"message":"page not found"}');
    else res.end(JSON.stringify([{ ID: 'data', Warnings: ['one', 'two'] }]));
  });
  try {
    const path = join(dir, 'socket');
    await once(server.listen(path), 'listening');
    expect(await volumeFindings({ url: `unix://${path}`, from: 'the test' })).toEqual([
      { id: 'volume-warning', of: 'volume data', verdict: 'warning', said: 'one' },
      { id: 'volume-warning', of: 'volume data', verdict: 'warning', said: 'two' },
    ]);
  } finally {
    server.close();
    rmSync(dir, { recursive: true });
  }
});
