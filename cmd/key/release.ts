/** Runs a key's `ship`, `rollback` or `restart`, and prints the release's progress. Its advice names only commands that a key has. */
import type { Client } from '../../client/client.ts';
import { StackApi } from '../../compose/stack-api.ts';
import { Narrator } from '../../compose/submit/narrator.ts';
import { printableLine } from '../../domain/common/printable.ts';
import { shellWord } from '../../domain/common/shell.ts';
import type { KeyRequest } from '../../domain/interface/clients/key-grammar.ts';
import type { ResponseOf } from '../../domain/interface/operations/mod.ts';
import { followShip, type ReleaseView, submitInTurn } from '../../sdk/release.ts';
import {
  printLine,
  progressOf,
  queueNarrator,
  reportOf,
  retryingCall,
  warn,
} from '../release/follow.ts';

type ReleaseRequest = Extract<KeyRequest, { verb: 'ship' | 'rollback' | 'restart' }>;

/** How long a request is repeated while the swarm has no leader, ms. */
const outageMs = 60_000;

const logsAdvice = (service: string): string => `Run "logs ${shellWord(service)}" for details.`;

/**
 * Resolves with the closing line if the release succeeds, and otherwise rejects with its outcome.
 * @param key its `call` has only the key's permissions
 */
export async function runRelease(
  key: Pick<Client, 'host' | 'call'>,
  request: ReleaseRequest,
): Promise<string> {
  const { stack } = request;
  const call = retryingCall({ call: key.call, stack }, outageMs);
  const { ID, Steps, Warnings = [] } = await begin(call, request);
  for (const line of Warnings) warn(printableLine(line));
  const narrator = new Narrator(printLine);
  let [steps, isReported, undoneCount] = [Steps, false, 0];
  let last: ReleaseView | undefined;
  for await (last of followShip(call, stack, ID)) {
    const { Unapplied, Failure, Undone, Waiting } = last;
    if (!Unapplied) {
      for (const step of steps) printLine(step);
      steps = [];
    }
    if (Failure && !Unapplied && !isReported) {
      warn(`natswarm: ${await reportOf(new StackApi(key.host, stack), Failure, logsAdvice)}`);
      isReported = true;
    }
    for (const step of Undone?.Steps.slice(undoneCount) ?? []) printLine(step);
    undoneCount = Undone?.Steps.length ?? 0;
    narrator.show(progressOf(last));
    if (Waiting) narrator.show([[stack, { state: 'waiting', text: Waiting }]]);
  }
  const release = last as ReleaseView;
  for (const line of release.Warnings ?? []) warn(printableLine(line));
  if (release.Outcome !== 'succeeded')
    throw new Error(failureLines(request, release).map(printableLine).join('\n'));
  const restored =
    release.Restores === undefined || Steps.length === 0
      ? ''
      : `, which restores the images of ${release.Restores}`;
  return `Stack ${stack} is running release ${release.Number}${restored}.`;
}

function begin(call: Client['call'], request: ReleaseRequest): Promise<ResponseOf<'stack.ship'>> {
  const { stack: id, timeoutMs } = request;
  const showQueue = queueNarrator(id);
  switch (request.verb) {
    case 'ship': {
      const { images, from } = request;
      return submitInTurn(call, 'stack.ship', { id, timeoutMs, images, from }, showQueue);
    }
    case 'rollback':
      return submitInTurn(call, 'stack.rollback', { id, timeoutMs, to: request.to }, showQueue);
    case 'restart':
      return submitInTurn(
        call,
        'stack.restart',
        { id, timeoutMs, names: request.names },
        showQueue,
      );
  }
}

function failureLines({ stack, verb }: ReleaseRequest, release: ReleaseView): readonly string[] {
  const { Number: number, Outcome, Unapplied, Failure, Undone } = release;
  if (Failure === undefined)
    return [`the ${verb} was ${Outcome}; run "status" to see what runs now`];
  if (Unapplied)
    return [
      ...Failure.Services.map(({ Name, Text }) => `${Name} ${Failure.What}: ${Text}`),
      `Release ${number} has failed, and nothing was changed.`,
    ];
  if (Outcome === 'rolled-back') return [`${stack} was rolled back`];
  if (Undone)
    return [`${stack} was only partly rolled back:`, ...Undone.Errors.map((error) => `  ${error}`)];
  if (Failure.Excused)
    return [
      `all changes were kept: the services that have failed already did so before the ${verb}, and all others run`,
    ];
  return [`the ${verb} has failed and was not rolled back; run "status" to see what runs now`];
}
