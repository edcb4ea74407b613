// A client that sends more than it may pays for it itself: the others get their answers.

import { expect, test } from '@jest/globals';
import { connectPlain, letIn } from '../support/bus-clients.ts';
import { withManager } from '../support/one-manager.ts';
import { Swarm } from '../../sdk/mod.ts';

test('it is refused with the reason, cut off and named in the log; nobody else loses a request', async () => {
  await withManager('client-flood', async ({ daemon, dir }) => {
    const flooder = await connectPlain(await letIn(daemon.socket, dir, 'flooder', 'read'), {
      reconnect: false,
    });
    const other = await Swarm.connect(await letIn(daemon.socket, dir, 'other', 'read'));
    const refusals = new Set<string>();
    const reply = `_INBOX_${flooder.id}.flood`;
    flooder.bus.subscribe(reply, {
      callback: (_, message) => {
        const { ok, error } = message.json<{ ok: boolean; error?: { message: string } }>();
        if (!ok) refusals.add(error?.message ?? '');
      },
    });
    let isOver = false;
    const closed = flooder.bus.closed().then(() => (isOver = true));
    let answered = 0;
    const asking = (async () => {
      for (; !isOver; answered++) await other.request('client.self');
    })();
    const subject = `natswarm.v1.client.${flooder.id}.client.self`;
    // so large that it is too much on a slow machine, too
    const body = '{}'.padEnd(8_000);
    const flood = async (): Promise<void> => {
      while (!isOver) {
        for (let n = 0; n < 500 && !isOver; n++) flooder.bus.publish(subject, body, { reply });
        // a connection that ends never settles its last flush
        await Promise.race([flooder.bus.flush().catch(() => undefined), closed]);
      }
    };
    await Promise.all([closed, asking, flood()]);
    expect(answered).toBeGreaterThan(0);
    expect([...refusals].join()).toMatch(/sends more than 5000 messages or 4 MiB per second/);
    const line = daemon
      .log()
      .split('\n')
      .find((text) => text.includes('"program_cut_off"'));
    expect(JSON.parse(line ?? '{}')).toMatchObject({ level: 'warn', client: 'flooder' });
    await expect(connectPlain(`${dir}/flooder`, { reconnect: false })).rejects.toThrow(
      /Authorization Violation/i,
    );
    await other.request('client.self');
    await other.close();
  });
});
