import { createHash } from 'node:crypto';
import * as v from 'valibot';
import { countWithin, readAs } from '../../bus/wire.ts';
import { limits } from '../../domain/common/limits.ts';
import { jsonFrom } from '../../lib/parse-json.ts';

export const digestPattern = /^sha256:[0-9a-f]{64}$/;

const descriptor = v.object({
  digest: v.pipe(v.string(), v.regex(digestPattern)),
  size: countWithin(0, limits.imageBlobBytesMax),
});
const annotated = v.object({
  ...descriptor.entries,
  annotations: v.optional(v.record(v.string(), v.string()), {}),
});
const descriptors = v.pipe(v.array(descriptor), v.maxLength(limits.imageBlobsMax));
const manifest = v.union([
  v.object({ mediaType: v.optional(v.string()), config: descriptor, layers: descriptors }),
  v.object({ mediaType: v.optional(v.string()), manifests: descriptors }),
]);

export type Descriptor = v.InferOutput<typeof descriptor>;

/** Returns the image's descriptor from an OCI layout's `index.json`, or undefined if it has none. */
export const exportedFrom = (bytes: Buffer): v.InferOutput<typeof annotated> | undefined =>
  readAs(v.object({ manifests: v.array(annotated) }), jsonFrom(bytes))?.manifests[0];

/** A manifest of an image, or an index of manifests, in OCI's or in Docker's form. */
export interface Manifest {
  readonly digest: string;
  readonly bytes: Buffer;
  readonly mediaType: string;
  /** Absent in an index. */
  readonly config?: Descriptor;
  readonly layers: readonly Descriptor[];
  /** The manifests of an index. */
  readonly manifests: readonly Descriptor[];
}

export const digestOf = (bytes: Buffer): string =>
  `sha256:${createHash('sha256').update(bytes).digest('hex')}`;

/** Parses a manifest or an index of manifests. Returns undefined for anything else. */
export function manifestFrom(bytes: Buffer): Manifest | undefined {
  const read = readAs(manifest, jsonFrom(bytes));
  if (read === undefined) return undefined;
  const isIndex = 'manifests' in read;
  const usual = `application/vnd.oci.image.${isIndex ? 'index' : 'manifest'}.v1+json`;
  return {
    digest: digestOf(bytes),
    bytes,
    mediaType: read.mediaType ?? usual,
    ...(!isIndex && { config: read.config }),
    layers: isIndex ? [] : read.layers,
    manifests: isIndex ? read.manifests : [],
  };
}
