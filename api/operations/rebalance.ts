import { errorText, Fault } from '../../domain/common/errors.ts';
import { limits } from '../../domain/common/limits.ts';
import { taskName } from '../../domain/model/objects.ts';
import type { ResponseOf } from '../../domain/interface/operations/mod.ts';
import { Balance, type Move } from '../../domain/orchestration/scheduler/balance.ts';
import { hostOfNode } from '../../domain/store/lookups.ts';
import { withoutIdempotencyKey } from '../call.ts';
import { getService } from '../resolve.ts';
import type { Handler } from './handler.ts';

type Rebalanced = ResponseOf<'service.rebalance'>;

/** Tasks that are checked in one turn of the event loop: with thousands of nodes that takes some 20 ms. */
const checksPerTurn = 10;

/** Moves tasks to nodes that were added or have become free since. */
export const rebalance: Handler<'service.rebalance'> = async (
  { swarm, turns, wallNow },
  { services: words = [], dryRun },
  caller,
) => {
  const view = await swarm.read();
  const services =
    words.length > 0 ? words.map((word) => getService(view, word)) : [...view.list('service')];
  const balance = new Balance(view, wallNow(), swarm.realUse());
  const moves: Rebalanced['Moves'][number][] = [];
  const refused: Rebalanced['Refused'][number][] = [];
  for (const service of services) {
    const found: Move[] = [];
    let checks = 0;
    for (const move of balance.movesOf(service)) {
      if (move !== undefined) found.push(move);
      if (found.length === limits.movesMax) break;
      if (++checks % checksPerTurn === 0) await turns.next();
    }
    if (found.length === 0) continue;
    try {
      const tasks = found.map(({ task }) => task.id);
      if (!dryRun)
        await swarm.command('service.move', {
          id: service.id,
          tasks,
          ...withoutIdempotencyKey(caller),
        });
      for (const { task, to } of found)
        moves.push({
          Task: taskName(task),
          From: hostOfNode(view, task.nodeId),
          To: hostOfNode(view, to),
        });
    } catch (error) {
      if (!(error instanceof Fault) || error.code !== 'FailedPrecondition') throw error;
      refused.push({ Service: service.spec.Name, Reason: errorText(error) });
    }
  }
  return { Moves: moves, Refused: refused };
};
