import type { LocalImage } from '../../model/spec.ts';
import { normalizedPlatform } from '../../common/platform.ts';

/** An image of a node's engine that other nodes of the cluster can get from there. */
export interface ImageOffer {
  /** The engine's ID of the image, `sha256:…`. Engines with another image store have other IDs for the same image. */
  readonly id: string;
  /** A key that is equal for equal images, whatever the image store. */
  readonly key: string;
  readonly platform: { readonly architecture: string; readonly os: string };
  /** When it was built, ms. */
  readonly createdAt: number;
  /** Where the node serves it, and the password for it. */
  readonly port: number;
  readonly ticket: string;
  /** The node is still fetching the image, and serves the pieces that it has. */
  readonly isPart?: boolean;
}

/** An offer together with the node that makes it. */
export interface ImageSource extends ImageOffer {
  readonly nodeId: string;
  /** The node's hostname, for messages. */
  readonly name: string;
  readonly addr: string;
}

/** The parts of the engine's `GET /images/{name}/json` that are used here. */
export interface InspectedImage {
  readonly Id: string;
  readonly RepoTags?: readonly string[] | null;
  readonly RepoDigests?: readonly string[] | null;
  /** Set by the legacy builder and by `docker commit`. */
  readonly Parent?: string;
  readonly Created?: string;
  readonly Metadata?: { readonly LastTagTime?: string };
  readonly Architecture: string;
  readonly Os: string;
  readonly Size: number;
  readonly RootFS?: { readonly Layers?: readonly string[] };
  readonly Config?: Readonly<Record<string, unknown>> | null;
  /** Only engines with the containerd store report this. */
  readonly Manifests?: readonly {
    readonly Available: boolean;
    readonly ImageData?: { readonly Platform: object };
  }[];
}

/** A locally built image that a service's spec records, so that all of its tasks run this build even if the name moves to another. */
export type PinnedImage = Pick<LocalImage, 'id' | 'key'>;

/** Returns the sources that offer one of the pinned builds, or all sources if none is pinned. */
export const onlyPinned = (
  sources: readonly ImageSource[],
  pins: readonly PinnedImage[],
): readonly ImageSource[] =>
  sources.filter(({ key }) => pins.length === 0 || pins.some((pin) => pin.key === key));

/** Returns the tag that a pinned build gets on a node where a newer build has its name: `app:1` becomes `app:natswarm-<key>`. */
export const aliasOf = (name: string, key: string): string =>
  `${name.replace(/(?<![^/])([^/:]*):[^/]*$/, '$1')}:natswarm-${key.slice(0, 12)}`;

/** Fields of an image's configuration that every store shows in the same way. */
const configFields = ['Cmd', 'Entrypoint', 'Env', 'Labels', 'User', 'WorkingDir'] as const;

/** Returns a text that is equal for equal images. It covers their layers, and how they start. */
export const fingerprint = ({
  Architecture,
  Os,
  Created,
  RootFS,
  Config,
}: InspectedImage): string =>
  JSON.stringify([
    Architecture,
    Os,
    Date.parse(Created ?? ''),
    RootFS?.Layers,
    ...configFields.map((field) => sorted(Config?.[field])),
  ]);

function sorted(value: unknown): unknown {
  if (value === undefined || value === null || value === '') return null;
  if (typeof value !== 'object' || Array.isArray(value)) return value;
  return Object.entries(value).toSorted(([a], [b]) => (a < b ? -1 : 1));
}

/**
 * Reports whether a node may serve the image to other nodes. An image from a registry is never served, because the registry decides by the
 * service's credentials who gets it. Such an image has a repository digest that differs from its ID. In the containerd store, digest and ID
 * are equal for every image, so the exported image is checked as well (`mayBeOfRegistry`).
 */
export const isShareable = ({
  Id,
  RepoDigests,
}: Pick<InspectedImage, 'Id' | 'RepoDigests'>): boolean =>
  (RepoDigests ?? []).every((digest) => digest.endsWith(`@${Id}`));

const sourceAnnotationPrefix = 'containerd.io/distribution.source.';

/**
 * Reports whether an exported image may come from a registry. The engine marks pulled and pushed images, but also the local base of a
 * build. The mark for 127.0.0.1 does not count, because nodes pull each other's images through that address.
 */
export const mayBeOfRegistry = (annotations: Readonly<Record<string, string>>): boolean =>
  Object.keys(annotations).some(
    (name) =>
      name.startsWith(sourceAnnotationPrefix) && name !== `${sourceAnnotationPrefix}127.0.0.1`,
  );

export const platformName = ({ os, architecture }: ImageOffer['platform']): string =>
  Object.values(normalizedPlatform(os, architecture)).join('/');

/**
 * Returns the sources that offer one and the same image. Nodes may have different images under the same name: then the one that the
 * service has pinned is chosen, or else the newest. Nodes that have the whole image come first.
 */
export function sourcesOfBestImage(
  sources: readonly ImageSource[],
  platform: ImageOffer['platform'] | undefined,
  pinned: readonly PinnedImage[] = [],
): readonly ImageSource[] {
  const fitting = sources.filter(
    (source) => platform === undefined || platformName(source.platform) === platformName(platform),
  );
  const isPinned = ({ key }: ImageSource): boolean => pinned.some((image) => image.key === key);
  const [newest] = fitting.toSorted(
    (a, b) =>
      Number(isPinned(b)) - Number(isPinned(a)) ||
      b.createdAt - a.createdAt ||
      (a.key < b.key ? -1 : 1),
  );
  return fitting
    .filter(({ key }) => key === newest?.key)
    .toSorted((a, b) => Number(a.isPart ?? false) - Number(b.isPart ?? false));
}

/** Returns the images to which a name currently resolves: the newest one of each platform. */
export function newestImagePerPlatform(sources: readonly ImageSource[]): readonly LocalImage[] {
  const byPlatform = new Map(sources.map(({ platform }) => [platformName(platform), platform]));
  return [...byPlatform]
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([name, platform]) => {
      const [source] = sourcesOfBestImage(sources, platform);
      return source === undefined ? [] : [{ platform: name, key: source.key, id: source.id }];
    });
}
