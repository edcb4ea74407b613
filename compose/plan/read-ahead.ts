/*
 * `docker stack deploy` sends its reads one after the other: one for each image, secret and config, and more. Each costs a round trip, so
 * they are predicted from the stack file, and sent together. A wrong prediction only costs time.
 */
import { registryHostOf, shortImageName } from '../../domain/spec/image.ts';
import { stackLabel } from '../../domain/spec/labels/stack.ts';

/** Paths without an API version. The CLI sends the same headers for all paths of a group. */
export type ReadGroups = readonly (readonly string[])[];

type Noun = 'secrets' | 'configs';
type Uses = { readonly [Key in Noun]?: readonly { readonly source: string }[] };
type Definitions = {
  readonly [Key in Noun]?: Readonly<
    Record<string, { readonly name?: string; readonly external?: boolean } | undefined>
  >;
};
interface Content extends Definitions {
  readonly services?: Readonly<Record<string, Uses & { readonly image?: string }>>;
}

/** Encodes a filter as the docker CLI does. */
function listPath(noun: string, field: string, values: readonly string[]): string {
  const filters = { [field]: Object.fromEntries(values.toSorted().map((one) => [one, true])) };
  return `/${noun}?filters=${encodeURIComponent(JSON.stringify(filters))}`;
}

function fileReads(stack: string, content: Content, noun: Noun): readonly string[] {
  const { [noun]: defined = {}, services = {} } = content;
  const nameOf = (key: string): string => defined[key]?.name ?? `${stack}_${key}`;
  const own = Object.keys(defined).filter((key) => !defined[key]?.external);
  const used = Object.values(services)
    .map((service) => (service[noun] ?? []).map(({ source }) => nameOf(source)))
    .filter((names) => names.length > 0);
  return [
    ...own.map((key) => `/${noun}/${nameOf(key)}`),
    ...used.map((names) => listPath(noun, 'name', names)),
  ];
}

export function expectedReads(stack: string, content: Content, resolveImage: string): ReadGroups {
  const objects = [
    '/info',
    ...['networks', 'services'].map((noun) => listPath(noun, 'label', [`${stackLabel}=${stack}`])),
    ...fileReads(stack, content, 'secrets'),
    ...fileReads(stack, content, 'configs'),
  ];
  // registries limit their requests, so they get none that the CLI might not send
  const resolved = resolveImage === 'always' ? Object.values(content.services ?? {}) : [];
  const images = resolved.flatMap(({ image }) => (image ? shortImageName(image) : []));
  // each registry has its own credential
  const lookups = Array.from(Map.groupBy(images, registryHostOf).values(), (names) =>
    names.map((image) => `/distribution/${image}/json`),
  );
  return [objects, ...lookups];
}

/** Returns the requests that are expected together with this one, in its API version. */
export function readsWith(groups: ReadGroups, url: string): readonly string[] {
  const [version = ''] = /^\/v[\d.]+/.exec(url) ?? [];
  const group = groups.find((paths) => paths.includes(url.slice(version.length))) ?? [];
  return group.map((path) => version + path);
}
