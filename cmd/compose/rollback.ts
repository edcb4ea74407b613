import { setTimeout as wait } from 'node:timers/promises';
import { errorText } from '../../domain/errors.ts';
import type { ApiService, ApiObject } from '../../domain/model/docker-api.ts';
import { sameData } from '../../domain/same-data.ts';
import type { StackApi } from './stack-api.ts';

const contents = ['secrets', 'configs', 'networks'] as const;
const idOf = ({ ID, Id }: ApiObject): string => ID ?? Id ?? '';
const nameOf = ({ Name, Spec }: ApiObject): string => Spec?.Name ?? Name ?? '';

/** What a stack consisted of. */
export interface StackBefore {
  readonly services: readonly ApiService[];
  /** Names of its secrets, configs and networks. */
  readonly others: ReadonlySet<string>;
}

export async function stackBefore(api: StackApi): Promise<StackBefore> {
  const services = await api.list<ApiService>('services');
  const lists = await Promise.all(
    contents.map(async (noun) =>
      (await api.list<ApiObject>(noun)).map((one) => `${noun}/${nameOf(one)}`),
    ),
  );
  return { services, others: new Set(lists.flat()) };
}

/** Gives the services of a stack their earlier specs, and removes what is new. Resolves with what it did. */
export async function rollBack(api: StackApi, before: StackBefore): Promise<readonly string[]> {
  const done: string[] = [];
  const now = await api.list<ApiService>('services');
  const old = new Map(before.services.map((service) => [service.ID, service.Spec]));
  // new ones first: they may hold ports of those that come back
  for (const { ID, Spec } of now.filter((service) => !old.has(service.ID))) {
    await api.send('DELETE', `/services/${ID}`);
    done.push(`${Spec.Name}: removed`);
  }
  for (const { ID, Spec } of before.services) {
    const present = now.find((service) => service.ID === ID);
    if (present !== undefined && sameData(present.Spec, Spec)) continue;
    const path =
      present === undefined
        ? '/services/create'
        : `/services/${ID}/update?version=${present.Version.Index}&registryAuthFrom=previous-spec`;
    await api.send('POST', path, Spec);
    done.push(`${Spec.Name}: as before`);
  }
  for (const noun of contents)
    for (const object of await api.list<ApiObject>(noun))
      if (!before.others.has(`${noun}/${nameOf(object)}`))
        done.push(`${nameOf(object)}: ${await removed(api, `/${noun}/${idOf(object)}`)}`);
  return done;
}

/** Networks are in use until the last task of the removed services has ended. */
async function removed(api: StackApi, path: string): Promise<string> {
  for (let tries = 30; ; tries--) {
    try {
      await api.send('DELETE', path);
      return 'removed';
    } catch (error) {
      if (tries === 0) return `still there: ${errorText(error)}`;
      await wait(1_000);
    }
  }
}
