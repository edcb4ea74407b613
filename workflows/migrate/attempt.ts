import { progress } from '../../client/progress.ts';
import { errorText } from '../../domain/errors.ts';

/** Creates something. Adds it to `failed` if that fails, with the reason. */
export async function attempt(
  what: string,
  failed: string[],
  make: () => Promise<unknown>,
): Promise<void> {
  try {
    await make();
    progress(`${what}: created`);
  } catch (error) {
    failed.push(`${what}: ${errorText(error)}`);
  }
}
