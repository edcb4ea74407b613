import { Narrator } from '../../compose/narrator.ts';
import { printableLine } from '../../domain/printable.ts';
import { followFetch, hasEnded, type ReleaseCall, type ReleaseView } from '../../sdk/release.ts';
import { outcomeText, progressOf, say, showWarnings } from './follow.ts';

/** Shows how the nodes fetch the images of a release. Rejects if the release ends before it has changed the stack. */
export async function untilApplied(
  stack: string,
  call: ReleaseCall,
  id: string,
  detach: boolean | undefined,
): Promise<void> {
  const narrator = new Narrator(say);
  for await (const release of followFetch(call, id, { detach })) {
    if (!release.Unapplied) return showWarnings('', release.Warnings?.map(printableLine));
    if (hasEnded(release))
      throw new Error(failureLines(stack, release).map(printableLine).join('\n'));
    narrator.show(progressOf(release));
  }
}

function failureLines(stack: string, release: ReleaseView): string[] {
  const { Number: number, Failure } = release;
  if (Failure === undefined) return [outcomeText(stack, release)];
  return [
    ...Failure.Services.map(({ Name, Text }) => `${Name} ${Failure.What}: ${Text}`),
    `Release ${number} has failed, and nothing was changed: ${stack} runs as before.`,
  ];
}
