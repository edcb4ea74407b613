import type { EngineClient } from '../engine/engine-client.ts';

/** The engine's data directory. */
export const engineRootDir = async (
  engine: Pick<EngineClient, 'json'>,
  scope?: AbortSignal,
): Promise<string> =>
  ((await engine.json('/info', scope)) as { readonly DockerRootDir: string }).DockerRootDir;
