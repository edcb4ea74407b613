import { expect, test } from '@jest/globals';
import { LeaseGrant } from '../../../../../actors/manager/leadership/lease-grant.ts';
import { termMs } from '../../../../../actors/manager/leadership/quorum.ts';

const generation = 1;
const heartbeat = (epoch: number, nodeId: string) => ({
  generation,
  epoch,
  nodeId,
  index: 0,
});

/** A manager that supports a, the leader of epoch 1, since `at`. */
function supportingA() {
  const grant = new LeaseGrant(generation, 0);
  const at = termMs.grantGap;
  expect(grant.onHeartbeat(heartbeat(1, 'a'), 1, at)).toBe(true);
  return { grant, at };
}

test('the next leader is supported after the gap, or at once when the last one has stepped down', () => {
  const { grant, at } = supportingA();
  expect(grant.onHeartbeat(heartbeat(2, 'b'), 2, at + 1)).toBe(false);
  expect(grant.onHeartbeat(heartbeat(2, 'b'), 2, at + termMs.grantGap)).toBe(true);

  const other = supportingA();
  expect(other.grant.release({ generation, epoch: 1, nodeId: 'a' }, 1)).toBe(true);
  expect(other.grant.onHeartbeat(heartbeat(2, 'b'), 2, other.at + 1)).toBe(true);
});

test('a step-down that comes after the next leader’s record or heartbeat counts, too', () => {
  const afterRecord = supportingA();
  expect(afterRecord.grant.release({ generation, epoch: 1, nodeId: 'a' }, 2)).toBe(false);
  expect(afterRecord.grant.onHeartbeat(heartbeat(2, 'b'), 2, afterRecord.at + 1)).toBe(true);

  const { grant, at } = supportingA();
  expect(grant.onHeartbeat(heartbeat(2, 'b'), 2, at + 1)).toBe(false);
  expect(grant.release({ generation, epoch: 1, nodeId: 'a' }, 2)).toBe(false);
  expect(grant.onHeartbeat(heartbeat(2, 'b'), 2, at + 2)).toBe(true);
});

test('a step-down of another manager, epoch or generation ends no lease', () => {
  for (const other of [{ nodeId: 'c' }, { epoch: 0 }, { generation: 2 }]) {
    const { grant, at } = supportingA();
    grant.release({ generation, epoch: 1, nodeId: 'a', ...other }, 1);
    expect(grant.onHeartbeat(heartbeat(2, 'b'), 2, at + 1)).toBe(false);
    expect(grant.ownFrom).toBe(at + termMs.grantGap);
  }
});

test('the time that a manager took to open the log counts toward its first gap', () => {
  const grant = new LeaseGrant(generation, 1_000, 0);
  expect(grant.onHeartbeat(heartbeat(1, 'a'), 1, termMs.grantGap - 1)).toBe(false);
  expect(grant.onHeartbeat(heartbeat(1, 'a'), 1, termMs.grantGap)).toBe(true);
});
