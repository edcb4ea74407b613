export const shortIdLength = 12;

/** Returns a container's short ID, which is also a DNS name. Returns undefined for an invalid ID, or a node could claim any name. */
export function shortIdOf(containerId: unknown): string | undefined {
  const id = typeof containerId === 'string' ? containerId.slice(0, shortIdLength) : '';
  return /^[0-9a-f]{12}$/.test(id) ? id : undefined;
}
