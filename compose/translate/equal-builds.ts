import type { Client } from '../../client/client.ts';
import type { InspectedImage } from '../../domain/orchestration/images/offer.ts';
import { isSameBuild } from '../../domain/orchestration/images/same-build.ts';
import { ifNotFound } from '../../lib/http-error.ts';

type Reader = Pick<Client, 'get'>;

/** Resolves with the image for each of its platforms, or with none if the engine cannot show all of them. */
async function variantsOf(client: Reader, name: string): Promise<readonly InspectedImage[]> {
  const inspect = (query: Record<string, string>): Promise<InspectedImage | undefined> =>
    client
      .get<InspectedImage>(`/images/${name}/json?${new URLSearchParams(query).toString()}`)
      .catch(ifNotFound);
  const image = await inspect({ manifests: '1' });
  if (image === undefined) return [];
  const platforms = image.Manifests?.flatMap(({ ImageData }) => ImageData?.Platform ?? []) ?? [];
  if (platforms.length < 2) return [image];
  const found = await Promise.all(
    platforms.map((platform) => inspect({ platform: JSON.stringify(platform) })),
  );
  const variants = found.filter((one) => one !== undefined);
  // Engine 28.0 responds with the same variant for every platform
  const distinct = new Set(variants.map((one) => JSON.stringify(one)));
  return distinct.size === platforms.length ? variants : [];
}

/** Reports whether the manager has both images, and they would produce identical containers. */
export async function areEqualBuilds(client: Reader, a: string, b: string): Promise<boolean> {
  if (a === b) return true;
  return isSameBuild(...(await Promise.all([variantsOf(client, a), variantsOf(client, b)])));
}
