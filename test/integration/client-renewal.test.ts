// Programs on the bus outlive a change of the cluster's root: they get themselves new certificates.

import { expect, test } from '@jest/globals';
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { Swarm } from '../../sdk/mod.ts';
import { connectPlain, letIn } from '../support/bus-clients.ts';
import { builtEntry } from '../support/daemon.ts';
import { run, until } from '../support/engine.ts';
import { withManager } from '../support/one-manager.ts';

test('after a rotation a program goes on, and finds its way with what is in its folder', async () => {
  await withManager('client-renewal', async ({ daemon, dir }) => {
    const own = await letIn(daemon.socket, dir, 'program', 'read');
    const file = (name: string): Promise<string> => readFile(join(own, name), 'utf8');
    const before = { cert: await file('cert.pem'), key: await file('key.pem') };
    const idle = await letIn(daemon.socket, dir, 'idle', 'read');
    const swarm = await Swarm.connect(own);
    await daemon.mustDocker('swarm', 'ca', '--rotate', '--quiet');
    const root = await daemon.mustDocker('swarm', 'ca');
    await swarm.request('client.self');
    await until(async () => (await file('ca.pem')).trim() === root.trim(), 30_000, 'the one root');
    expect(await file('cert.pem')).not.toBe(before.cert);
    expect(await file('key.pem')).toBe(before.key);
    for (const name of ['cert.pem', 'ca.pem', 'client.json'])
      expect((await stat(join(own, name))).mode & 0o777).toBe(0o600);
    const again = await Swarm.connect(own);
    expect(await again.request('client.self')).toMatchObject({ Name: 'program' });
    await again.close();
    // who has slept through it has to be helped
    await expect(connectPlain(idle, { reconnect: false })).rejects.toThrow();
    const checked = await run([process.execPath, builtEntry, 'client', 'check', idle]);
    expect(checked).toMatchObject({ code: 1, stdout: expect.stringContaining('client renew') });
    expect((await daemon.natswarm({}, 'client', 'renew', idle)).code).toBe(0);
    await (await connectPlain(idle)).bus.close();
    await swarm.close();
  });
});
