import { busOperations } from '../../domain/interface/operations/mod.ts';
import { subjects } from '../../bus/subjects.ts';
import { Swarm } from '../../sdk/mod.ts';
import { Random } from '../../simulation/random.ts';
import { Nonsense } from '../soak/nonsense.ts';
import { connectPlain, letIn } from './bus-clients.ts';
import type { OneManager } from './one-manager.ts';

const messages = 10_000;
/** Sent before the server has confirmed them. */
const inFlight = 100;
const seed = 16;

/** Sends invalid messages on every subject of one client, while another client makes requests. Returns the number of responses. */
export async function fuzzBus({ daemon, dir }: OneManager): Promise<number> {
  const other = await Swarm.connect(await letIn(daemon.socket, dir, 'other', 'services'));
  const random = new Random(seed, 'program');
  const nonsense = new Nonsense(random);
  const { id, bus } = await connectPlain(
    await letIn(daemon.socket, dir, 'fuzz', 'read', 'service:fuzz'),
  );
  const valid = {
    id: 'fuzz',
    version: 1,
    replicas: 0,
    after: 0,
    patch: { Labels: { a: 'b' } },
    filters: { name: ['x'] },
    spec: {
      Name: 'fuzz',
      Mode: { Replicated: { Replicas: 0 } },
      TaskTemplate: { ContainerSpec: { Image: 'none', Env: ['A=1'], Mounts: [{ Type: 'tmpfs' }] } },
    },
  };
  const targets = [
    ...[...busOperations.keys(), 'no.such', 'service'].map((name) => subjects.client(id, name)),
    '$SRV.PING',
    '$SRV.INFO.natswarm',
    '$SRV.STATS.x.y.z',
  ];
  let answers = 0;
  const inbox = `_INBOX_${id}.fuzz`;
  bus.subscribe(inbox, {
    callback: () => {
      answers += 1;
    },
  });
  for (let sent = 0; sent < messages; sent += 1) {
    const body = nonsense.body(valid);
    // the library itself sends nothing that is larger than the server takes
    if (body.length < (bus.info?.max_payload ?? 0))
      bus.publish(random.pick(targets), body, { reply: inbox });
    if (sent % inFlight !== 0) continue;
    await bus.flush();
    await other.list('service');
  }
  await Promise.all([bus.close(), other.close()]);
  return answers;
}
