import type { Call, HttpOperation } from '../domain/interface/operations/mod.ts';

/** Describes the members of these services that are not up, in words that follow "waiting for"; undefined if all are up. */
export async function awaitedMembers(
  call: Call<HttpOperation>,
  services: readonly string[],
): Promise<string | undefined> {
  const all = await Promise.all(services.map((id) => call('service.status', { id })));
  const missing = all.flatMap(({ Quorum }) => Quorum?.Missing ?? []);
  return missing.length > 0 ? `its members: ${missing.join(', ')}` : undefined;
}
