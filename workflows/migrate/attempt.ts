import { progress } from '../../client/progress.ts';
import { errorText } from '../../domain/common/errors.ts';

/** Runs one creation step of an import. If it fails, `what` and the reason are appended to `failed` instead of being thrown. */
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
