import { signal } from '@preact/signals';
import { isPast, past } from '../model.ts';

/** Why the past state is not shown. */
export const failure = signal('');

export function PastNotice() {
  if (!isPast.value) return null;
  if (past.value === undefined)
    return (
      <p class="first">
        {failure.value === ''
          ? 'Reconstructing the state at that time …'
          : `The state at that time cannot be shown: ${failure.value}`}
      </p>
    );
  return (
    <p class="quiet note">
      Reconstructed from events. Reasons are omitted, and so are resolved problems of jobs, backups,
      releases, domains, networks and disks.
    </p>
  );
}
