import type { EngineClient } from '../../engine/engine-client.ts';
import { withTag } from '../../engine/docker-config.ts';
import { hasStatus } from '../../engine/docker-errors.ts';
import type { InspectedImage } from '../../domain/images/offer.ts';

type Engine = Pick<EngineClient, 'send'>;

const pathOf = (name: string): string => `/images/${encodeURIComponent(name)}`;

/** Resolves with undefined if the engine does not have the image. */
export async function inspectImage(
  engine: Engine,
  name: string,
): Promise<InspectedImage | undefined> {
  try {
    return (await engine.send({ path: `${pathOf(name)}/json` })) as InspectedImage;
  } catch (error) {
    if (hasStatus(error, 404)) return undefined;
    throw error;
  }
}

/** Gives a pulled image its real name, and takes the one away under which it was pulled. */
export async function renameImage(
  engine: Engine,
  pulled: string,
  name: string,
  isNewer: boolean,
): Promise<string> {
  const { Id: id } = (await engine.send({ path: `${pathOf(pulled)}/json` })) as InspectedImage;
  const full = withTag(name);
  const colon = full.lastIndexOf(':');
  // somebody may have built or loaded it meanwhile
  if (isNewer || (await inspectImage(engine, name)) === undefined) {
    const query = { repo: full.slice(0, colon), tag: full.slice(colon + 1) };
    await engine.send({ method: 'POST', path: `${pathOf(id)}/tag`, query });
  }
  await engine.send({ method: 'DELETE', path: pathOf(pulled) });
  return id;
}
