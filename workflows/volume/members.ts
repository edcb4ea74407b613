// Finds and waits for the members (replicas) of replicated databases whose volume is being moved.
import type { Client } from '../../client/client.ts';
import { showStatus } from '../../client/progress.ts';
import { waitFor, WaitTimeout } from '../../client/wait.ts';
import { type ApiService, filtered } from '../../domain/model/docker-api.ts';
import type { LocalVolume } from '../../domain/interface/operations/local-volume.ts';
import { quorumLabel, quorumOf } from '../../domain/spec/labels/quorum.ts';
import { awaitedMembers } from '../quorum.ts';

const rejoinLimitS = 600;

const usersOf = (volumes: readonly LocalVolume[]): ReadonlySet<string> =>
  new Set(volumes.flatMap(({ Copies }) => Copies).flatMap(({ Users }) => Users));

/** Returns the names of the services of the replicated databases that use these volumes. */
export async function peersOf(
  client: Client,
  volumes: readonly LocalVolume[],
): Promise<readonly string[]> {
  const path = filtered('/services', { label: [quorumLabel] });
  const specs = (await client.get<readonly ApiService[]>(path)).map(({ Spec }) => Spec);
  const users = usersOf(volumes);
  // Services with the same value of the quorum label form one replicated database.
  const quorums = specs.filter(({ Name }) => users.has(Name)).map(quorumOf);
  return specs.filter((spec) => quorums.includes(quorumOf(spec))).map(({ Name }) => Name);
}

/** Returns the services that use the volume, and whose members are all up. */
export async function membersUp(client: Client, volume: LocalVolume): Promise<readonly string[]> {
  const users = usersOf([volume]);
  const own = (await peersOf(client, [volume])).filter((name) => users.has(name));
  const awaited = await Promise.all(own.map((name) => awaitedMembers(client.call, [name])));
  return own.filter((_, i) => awaited[i] === undefined);
}

/** Waits until a moved member is up, so that the next one may move. */
export async function untilRejoined(
  client: Client,
  volume: LocalVolume,
  services: readonly string[],
): Promise<void> {
  let last = '';
  const checkMembers = async (): Promise<true | undefined> => {
    const awaited = await awaitedMembers(client.call, services);
    last = awaited ?? '';
    if (awaited === undefined) return true;
    showStatus(`${volume.ID}: waiting for ${awaited}`);
    return undefined;
  };
  await waitFor('its members', checkMembers, rejoinLimitS).catch((error: unknown) => {
    throw error instanceof WaitTimeout
      ? new Error(`volume ${volume.ID} was moved, but then waited ${rejoinLimitS} s for ${last}`)
      : error;
  });
}
