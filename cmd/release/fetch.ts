import { Narrator } from '../../compose/narrator.ts';
import { printableLine } from '../../domain/printable.ts';
import { followFetch, hasEnded, type ReleaseCall, type ReleaseView } from '../../sdk/release.ts';
import { say } from './follow.ts';

/** Shows how the nodes fetch the images of a release. Rejects if the release ends before it has changed the stack. */
export async function untilApplied(
  stack: string,
  call: ReleaseCall,
  id: string,
  detach: boolean | undefined,
): Promise<void> {
  const narrator = new Narrator(say);
  for await (const release of followFetch(call, id, { detach })) {
    if (!release.Unapplied) return;
    if (hasEnded(release))
      throw new Error(failureLines(stack, release).map(printableLine).join('\n'));
    narrator.show(
      release.Progress.map(({ Name, State: state, Text: text }) => [Name, { state, text }]),
    );
  }
}

function failureLines(stack: string, { Number: number, Outcome, Failure }: ReleaseView): string[] {
  if (Failure === undefined)
    return [`release ${number} was ${Outcome}; see "natswarm release ls ${stack}"`];
  return [
    ...Failure.Services.map(({ Name, Text }) => `${Name} ${Failure.What}: ${Text}`),
    `Release ${number} has failed, and nothing was changed: ${stack} runs as before.`,
  ];
}
