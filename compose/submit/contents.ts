import { readFileSync } from 'node:fs';
import type { ApiObject } from '../../domain/model/docker-api.ts';
import { isRecord } from '../../domain/common/same-data.ts';
import { rotatedSecretWarning } from '../../domain/releases/secret-values.ts';
import type { Fields } from '../translate/supported-fields.ts';
import type { StackApi } from '../stack-api.ts';

export const rotations = { secrets: 'secret.rotate', configs: 'config.rotate' } as const;

/**
 * Gives secrets and configs new content under their old names, which `docker stack deploy` refuses. With `keep`, the old content can be restored.
 * Resolves with the stack file's `secrets`. Those that keep their current value are external there, so that their files are not sent.
 */
export async function renewContents(
  api: StackApi,
  stack: Fields,
  keep: boolean,
  warn: (line: string) => void,
): Promise<Fields> {
  const secrets = { ...(stack['secrets'] as Fields | undefined) };
  for (const noun of ['secrets', 'configs'] as const) {
    const wanted = Object.entries((stack[noun] ?? {}) as Readonly<Record<string, Fields>>);
    if (wanted.length === 0) continue;
    const known = new Set((await api.list<ApiObject>(noun)).map(({ Spec }) => Spec?.Name));
    for (const [key, one] of wanted) {
      const { name = `${api.stack}_${key}`, file } = isRecord(one) ? one : {};
      if (typeof file !== 'string' || !known.has(String(name))) continue;
      const Data = readFileSync(file).toString('base64');
      // With `noRoll`, only this deploy's services get the new content, in one update together with their other changes.
      const request = { spec: { Name: name, Data }, noRoll: true, keep, deploy: true };
      const { Kept } = await api.call(rotations[noun], request);
      // `Kept` means that the file has a value which `natswarm secret update` has since replaced, so the swarm keeps the newer one.
      if (!Kept) continue;
      warn(rotatedSecretWarning(String(name)));
      secrets[key] = { name, external: true };
    }
  }
  return secrets;
}
