import { limits } from '../../common/limits.ts';
import type { Labels, Mount } from '../../model/spec.ts';
import { invalid } from '../../spec/faults.ts';
import { itemsOf } from '../../spec/labels/read.ts';
import { directoriesLabel } from '../../spec/labels/volume.ts';

/*
 * A directory or file that a service bind-mounts is tracked like a volume if the service's label `natswarm.directories` lists the path.
 * The path is encoded in the name of the volume record, so backup jobs, transfers and repositories need only that name.
 */

const prefix = 'natswarm.dir';
/** The maximum length of a record's name. It leaves space for the suffix of a spare (a volume for incoming or replaced files). */
const nameLengthMax = 230;
const spareSuffix = /\.natswarm-([a-z0-9]+)$/;

/** Encodes a path as a record name: `/srv/my-app/data` becomes `natswarm.dir.srv.my-app.data`. */
export function directoryName(path: string): string {
  // This is URL encoding with `_` for `%` and `.` for `/`, since volume names allow few characters. The dash of `/natswarm-` is escaped
  // too, so that the name cannot look like a spare's. Lone surrogates are replaced, because `encodeURIComponent` throws on them.
  const escaped = encodeURIComponent(path.replaceAll(/\p{Cs}/gu, '?'))
    .replaceAll(/[_.!~*'()]|(?<=%2Fnatswarm)-/g, (sign) => `%${sign.charCodeAt(0).toString(16)}`)
    .replaceAll('%2F', '.');
  return prefix + escaped.replaceAll(/%(..)/g, (_, hex: string) => `_${hex.toLowerCase()}`);
}

/** Decodes a record name to its path. Returns undefined for the name of a volume or a spare. */
export function pathOfDirectory(name: string): string | undefined {
  if (!name.startsWith(`${prefix}.`)) return undefined;
  try {
    const path = decodeURIComponent(
      name.slice(prefix.length).replaceAll('.', '/').replaceAll('_', '%'),
    );
    return isPlainPath(path) && directoryName(path) === name ? path : undefined;
  } catch {
    return undefined;
  }
}

/** Reports whether a record name stands for a tracked directory rather than a volume. It does not read the disk. */
export const isDirectory = (name: string): boolean => pathOfDirectory(name) !== undefined;

/** Returns the path of the directory for which a spare holds data. */
export const directoryOfSpare = (name: string): string | undefined =>
  spareSuffix.test(name) ? pathOfDirectory(name.replace(spareSuffix, '')) : undefined;

/** Reports whether the name is that of a directory's record or of one of its spares. */
export const isOfDirectory = (name: string): boolean =>
  isDirectory(name) || directoryOfSpare(name) !== undefined;

/** Returns the record name for a command argument, which is a volume's name or a directory's path. */
export const recordNameOf = (nameOrPath: string): string =>
  nameOrPath.startsWith('/') ? directoryName(cleanPath(nameOrPath)) : nameOrPath;

/** Returns the name that messages and commands use for a record: a directory's path, or a volume's name. */
export const volumeDisplayName = (name: string): string => pathOfDirectory(name) ?? name;

/** Returns a record's name without the directory prefix, for naming jobs and scratch volumes after it. */
export const plainName = (name: string): string =>
  isDirectory(name) ? name.slice(prefix.length + 1).replace(/^[^a-z0-9]+/i, 'x') : name;

/** Collapses repeated slashes and drops a trailing slash. */
export const cleanPath = (path: string): string =>
  path.replaceAll(/\/+/g, '/').replace(/(?<=.)\/$/, '');

/** Reports whether the path is absolute, and has no empty, `.` or `..` segment, control character or `{{` template. */
const isPlainPath = (path: string): boolean =>
  /^(\/[^/\p{Cc}]+)+$/u.test(path) && !/\/\.\.?(\/|$)|\{\{/.test(path);

/** Reports whether `path` is `dir` or lies below `dir`. */
export const isWithin = (path: string, dir: string): boolean => `${path}/`.startsWith(`${dir}/`);

/** Groups records by nesting depth, outermost first: `/a`, `/a/b` and `/c` give `[[/a, /c], [/a/b]]`. Volumes are in the first group. */
export function nestingLevels<Item extends { readonly name: string }>(
  items: readonly Item[],
): readonly (readonly Item[])[] {
  const paths = items.flatMap(({ name }) => pathOfDirectory(name) ?? []);
  const levels = Map.groupBy(items, ({ name }) => {
    const own = volumeDisplayName(name);
    return paths.filter((path) => own.startsWith(`${path}/`)).length;
  });
  return [...levels].sort(([a], [b]) => a - b).map(([, level]) => level);
}

/** Names of files that exist only because Git tracks no empty directory. */
export const gitPlaceholderFiles: ReadonlySet<string> = new Set([
  '.gitkeep',
  '.keep',
  '.gitignore',
]);

/** Reports whether the path is a socket, a device, a kernel or runtime file, or the time zone, and so holds no application data. */
export const holdsNoData = (path: string): boolean =>
  /^\/(?:(?:var\/)?run|dev|proc|sys)(?:\/|$)|\.sock$|^\/etc\/(?:localtime|timezone)$/.test(path);

/** Reports whether the path belongs to the operating system, so that restoring it would damage the server. */
export const isSystemPath = (path: string): boolean =>
  holdsNoData(path) ||
  /^\/(?:home|root|tmp|var|var\/lib)?$/.test(path) ||
  /^\/(?:s?bin|boot|etc|lib(?:x?32|64)?|usr|root\/\.ssh|var\/log|var\/lib\/(?:docker|containerd|natswarm|dpkg))(?:\/|$)/.test(
    path,
  );

/** Reports whether the path is well-formed, is not a system path, and is short enough for a record name. */
export const isTrackable = (path: string): boolean =>
  isPlainPath(path) && !isSystemPath(path) && directoryName(path).length <= nameLengthMax;

/** The backup methods that an entry of `natswarm.directories` may name. */
export const directoryMethods = ['pause', 'stop', 'live', 'none'] as const;

/** One entry of the label `natswarm.directories`. */
export interface ListedDirectory {
  readonly path: string;
  /** The backup method. With `none`, the directory is neither tracked nor reported as missing from the backups. */
  readonly method: (typeof directoryMethods)[number] | undefined;
}

/** Parses the label `natswarm.directories`, a comma-separated list of `PATH` or `PATH=METHOD`. */
export const directoriesIn = (labels: Labels | undefined): readonly ListedDirectory[] =>
  itemsOf(labels ?? {}, directoriesLabel, /(?:(?<!\s)\s+)?,\s*/).map((item) => {
    const method = directoryMethods.find((one) => item.endsWith(`=${one}`));
    return { path: cleanPath(method ? item.slice(0, -method.length - 1) : item), method };
  });

/** Formats an entry as the label spells it. */
export const entryText = ({ path, method }: ListedDirectory): string =>
  method ? `${path}=${method}` : path;

/** Returns the innermost entry that contains the mount's source. */
export const directoryOfMount = (
  listed: readonly ListedDirectory[],
  { Type, Source = '' }: Mount,
): ListedDirectory | undefined =>
  listed
    .filter(({ path }) => Type === 'bind' && isWithin(cleanPath(Source), path))
    .sort((a, b) => b.path.length - a.path.length)[0];

/** Returns the innermost entry that contains the mount's source, followed by the entries below the source, such as another disk. */
export function directoriesOfMount(
  listed: readonly ListedDirectory[],
  mount: Mount,
): readonly ListedDirectory[] {
  const outer = directoryOfMount(listed, mount);
  // A mount of an unlisted path, such as the node's root, does not use the directories below it.
  if (outer === undefined) return [];
  const source = cleanPath(mount.Source ?? '');
  return [outer, ...listed.filter(({ path }) => path.startsWith(`${source}/`))];
}

/** Returns the record names of the tracked directories that these mounts use. */
export function directoryNamesOf(
  labels: Labels | undefined,
  mounts: readonly Mount[],
): readonly string[] {
  const listed = directoriesIn(labels);
  if (listed.length === 0) return [];
  const used = new Set(mounts.flatMap((mount) => directoriesOfMount(listed, mount)));
  return [...used].flatMap(({ path, method }) =>
    method !== 'none' && isTrackable(path) ? directoryName(path) : [],
  );
}

/**
 * Validates a service's label `natswarm.directories`, and throws if it is invalid.
 * @param before the service's labels before this update
 */
export function checkDirectories(
  labels: Labels,
  mounts: readonly Mount[] = [],
  before?: Labels,
): void {
  const listed = directoriesIn(labels);
  const previouslyListed = new Set(directoriesIn(before).map(({ path }) => path));
  const refuse = (why: string): Error => invalid(`label ${directoriesLabel}: ${why}`);
  if (listed.length > limits.directoriesMax)
    throw refuse(`it lists more than ${limits.directoriesMax} paths`);
  for (const entry of listed) {
    const { path, method } = entry;
    const shown = JSON.stringify(path.slice(0, 300));
    const isUsedBy = (mount: Mount): boolean =>
      directoryOfMount([entry], mount) !== undefined ||
      directoriesOfMount(listed, mount).includes(entry);
    // Only a newly listed path needs a bind mount, so that an update can remove a mount without changing the label.
    if (!previouslyListed.has(path) && !mounts.some(isUsedBy))
      throw refuse(
        `the service has no bind mount from ${shown}. List paths on the node, each as PATH or PATH=${directoryMethods.join('|')}`,
      );
    if (method !== 'none' && !isTrackable(path))
      throw refuse(
        `${shown} is a system directory, a socket, or too long, and cannot be backed up`,
      );
  }
}
