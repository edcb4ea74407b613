const own: ReadonlySet<string> = new Set([
  'swarm',
  'nodes',
  'services',
  'tasks',
  'secrets',
  'configs',
  'natswarm',
]);

export const firstPart = (path: string): string => path.split('/', 2)[1] ?? '';

/** Reports whether natswarm serves a path itself. Unknown paths below these prefixes never reach the engine. */
export const isOwnPath = (path: string): boolean => own.has(firstPart(path));
