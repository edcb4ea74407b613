import * as v from 'valibot';
import { type KeysReport, keysReport } from '../../../bus/key-bodies.ts';
import type { Bus } from '../../../bus/ports.ts';
import { subjects } from '../../../bus/subjects.ts';

const responseMs = 10_000;

/** Has a manager write its SSH keys, or with `isDry` only check them. Never rejects. */
export const authorizeKeysOn = (
  bus: Pick<Bus, 'request'>,
  nodeId: string,
  isDry: boolean,
): Promise<KeysReport> =>
  bus
    .request(subjects.manager(nodeId, 'keys'), { isDry }, responseMs)
    .then((body) => v.parse(keysReport, body))
    .catch(() => ({ Error: 'it does not respond' }));
