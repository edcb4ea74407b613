import { Narrator } from '../../compose/submit/narrator.ts';
import type { StackApi } from '../../compose/stack-api.ts';
import { printableLine } from '../../domain/common/printable.ts';
import { followFetch, hasEnded, type ReleaseCall, type ReleaseView } from '../../sdk/release.ts';
import { aftermathOf } from './aftermath.ts';
import { outcomeText, progressOf, printLine, showWarnings } from './follow.ts';

/** Shows how the nodes fetch the images of a release. Rejects if the release ends before it has changed the stack. */
export async function untilApplied(
  api: StackApi,
  call: ReleaseCall,
  id: string,
  detach: boolean | undefined,
): Promise<void> {
  const narrator = new Narrator(printLine);
  for await (const release of followFetch(call, id, { detach })) {
    if (!release.Unapplied) return showWarnings('', release.Warnings?.map(printableLine));
    if (hasEnded(release))
      throw new Error((await failureLines(api, release)).map(printableLine).join('\n'));
    narrator.show(progressOf(release));
  }
}

async function failureLines(api: StackApi, release: ReleaseView): Promise<string[]> {
  const { Number: number, Failure } = release;
  if (Failure === undefined) return [outcomeText(api.stack, release)];
  return [
    ...Failure.Services.map(({ Name, Text }) => `${Name} ${Failure.What}: ${Text}`),
    `Release ${number} has failed, and nothing was changed.`,
    ...(await aftermathOf(api, release)),
  ];
}
