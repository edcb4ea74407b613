import { createHash } from 'node:crypto';
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import type { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import {
  aliasOf,
  type InspectedImage,
  fingerprint,
  type PinnedImage,
} from '../domain/orchestration/images/offer.ts';
import { withTag } from './docker-config.ts';
import { hasStatus, ifAbsent, progressError } from './docker-errors.ts';
import { apiVersion, type EngineClient } from './engine-client.ts';

type Engine = Pick<EngineClient, 'send'>;

/** The parts of the engine's `GET /images/json` that are used here. */
export interface ListedImage {
  readonly Id: string;
  readonly ParentId?: string;
  readonly RepoTags?: readonly string[] | null;
  readonly RepoDigests?: readonly string[] | null;
  readonly Labels?: Readonly<Record<string, string>> | null;
  readonly Size: number;
  readonly Created: number;
  /** Present if `shared-size` was requested; -1 if it is unknown. */
  readonly SharedSize?: number;
}

const pathOf = (name: string): string => `/images/${encodeURIComponent(name)}`;
/** The maximum number of untagged images that are searched for a pinned one, newest first. */
const untaggedMax = 32;

/** Returns a hash of the image's layers and configuration. Unlike the image ID, it is the same in both of the engine's image stores. */
export const keyOf = (image: InspectedImage): string =>
  createHash('sha256').update(fingerprint(image)).digest('hex');

/** Returns the image's build time in ms since the epoch, or 0 if it is unknown. */
export const createdAtOf = ({ Created = '' }: InspectedImage): number =>
  Math.max(0, Date.parse(Created) || 0);

export const listImages = (engine: Engine, query: object = {}): Promise<readonly ListedImage[]> =>
  engine.send({ path: '/images/json', query }) as Promise<readonly ListedImage[]>;

/** Resolves with undefined if the engine does not have the image. */
export const inspectImage = (engine: Engine, name: string): Promise<InspectedImage | undefined> =>
  (
    engine.send({
      path: `${pathOf(name)}/json`,
      query: { manifests: 1 },
    }) as Promise<InspectedImage>
  ).catch(ifAbsent);

export const tagImage = (
  engine: Engine,
  name: string,
  repo: string,
  tag: string,
): Promise<unknown> =>
  engine.send({ method: 'POST', path: `${pathOf(name)}/tag`, query: { repo, tag } });

/** Removes an image or a tag. It never uses `force`, so the engine protects containers and other tags. */
export const removeImage = (
  engine: Engine,
  name: string,
  query: { readonly noprune?: 1 } = {},
): Promise<unknown> => engine.send({ method: 'DELETE', path: pathOf(name), query });

/** Resolves with the image as a tar stream. */
export const exportImage = (engine: Engine, id: string, signal: AbortSignal): Promise<Readable> =>
  engine.send({ path: `${pathOf(id)}/get`, isStream: true, signal }) as Promise<Readable>;

/** Loads an image archive. Resolves with the engine's messages, which name what it has loaded. */
export async function loadImage(
  engine: Pick<EngineClient, 'open'>,
  archive: Readable,
  signal: AbortSignal,
): Promise<string> {
  const request = engine.open({
    method: 'POST',
    path: `/${apiVersion}/images/load?quiet=1`,
    signal,
  });
  const [[response]] = await Promise.all([
    once(request, 'response') as Promise<[IncomingMessage]>,
    pipeline(archive, request),
  ]);
  const result = await text(response);
  if (response.statusCode !== 200 || result.includes('"errorDetail"')) throw new Error(result);
  return result;
}

/** Pulls without credentials. Resolves with the error that the engine reports after the pull has begun. */
export async function pullImage(
  engine: Engine,
  fromImage: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  const call = { method: 'POST', path: '/images/create', query: { fromImage }, isStream: true };
  return progressError((await engine.send({ ...call, signal })) as Readable);
}

/** Returns the image for each platform whose content the engine has. Only the containerd store can have several, or none. */
export async function variantsOf(
  engine: Engine,
  image: InspectedImage,
): Promise<readonly InspectedImage[]> {
  if (!image.Manifests?.length) return [image];
  const platforms = image.Manifests.flatMap(
    ({ Available, ImageData }) => (Available && ImageData?.Platform) || [],
  );
  // With one platform, the inspection already describes it. With none, the result is empty.
  if (platforms.length < 2) return platforms.map(() => image);
  const inspect = async (platform: object): Promise<InspectedImage> => {
    const call = {
      version: 'v1.49',
      path: `${pathOf(image.Id)}/json`,
      query: { platform: JSON.stringify(platform) },
    };
    return { ...((await engine.send(call)) as InspectedImage), Id: image.Id };
  };
  try {
    return await Promise.all(platforms.map(inspect));
  } catch (error) {
    // Engine 28.0 can only inspect its own platform
    if (hasStatus(error, 400)) return [image];
    throw error;
  }
}

/**
 * Yields the candidates for a pinned image (the build that a service was deployed with) after another build has taken its name.
 * They are found by the pinned ID, by the alias tag `natswarm-KEY`, and among the newest untagged images.
 */
export async function* formerImages(
  engine: Engine,
  name: string,
  pins: readonly PinnedImage[],
): AsyncGenerator<InspectedImage> {
  const untagged = await listImages(engine, { filters: JSON.stringify({ dangling: ['true'] }) });
  const references = new Set([
    ...pins.flatMap(({ id, key }) => [id, aliasOf(name, key)]),
    // the two image stores give the same image different IDs
    ...untagged.slice(0, untaggedMax).map(({ Id }) => Id),
  ]);
  for (const reference of references) {
    const found = await inspectImage(engine, reference);
    if (found !== undefined) yield found;
  }
}

/**
 * Tags a pulled image as `wanted`, and removes its temporary reference `pulled`. If a newer image already has the name `wanted`, the
 * pulled image gets an alias tag instead, unless `isForced`. `replacedId` in the result is the image that had the given tag before.
 */
export async function renameImage(
  engine: Engine,
  pulled: string,
  wanted: string,
  isForced: boolean,
): Promise<Record<'id' | 'name', string> & { readonly replacedId: string | undefined }> {
  const image = (await engine.send({ path: `${pathOf(pulled)}/json` })) as InspectedImage;
  const present = isForced ? undefined : await inspectImage(engine, wanted);
  const isOlder = present !== undefined && createdAtOf(image) < createdAtOf(present);
  const name = isOlder ? aliasOf(wanted, keyOf(image)) : withTag(wanted);
  const replaced = await inspectImage(engine, name);
  const colon = name.lastIndexOf(':');
  await tagImage(engine, image.Id, name.slice(0, colon), name.slice(colon + 1));
  await removeImage(engine, pulled);
  return { id: image.Id, name, replacedId: replaced?.Id };
}
