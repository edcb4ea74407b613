import { daemonFault } from '../errors.ts';
import type { Service } from '../model/objects.ts';
import { resticEnvironment } from '../spec/backup-labels.ts';
import type { View } from '../store/view.ts';

export const backupJobOf = (view: View, volume: string): Service | undefined =>
  [...view.where('service', 'backup', volume)][0];

/** The secret with restic's settings. Throws if it is missing or invalid. */
export function repositorySecret(
  view: View,
  name: string,
): { readonly id: string; readonly name: string; readonly text: string } {
  const [secret] = view.where('secret', 'name', name.toLowerCase());
  if (secret === undefined) throw daemonFault('NotFound', `secret ${name} not found`);
  const text = new TextDecoder().decode(
    Uint8Array.from(atob(secret.spec.Data), (sign) => sign.charCodeAt(0)),
  );
  resticEnvironment(text, '');
  return { id: secret.id, name: secret.spec.Name, text };
}
