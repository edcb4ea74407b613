import type { Labels } from '../../domain/model/spec.ts';
import { isTmpfsEntry, tmpfsIn, tmpfsLabel, tmpfsParts } from '../../domain/spec/labels/tmpfs.ts';
import { type Fields, withoutEmptyFields, type Note } from './supported-fields.ts';

export interface ServiceMounts {
  readonly labels?: Labels;
  readonly shm_size?: string;
  readonly tmpfs?: readonly string[];
  readonly volumes?: readonly {
    readonly type: string;
    readonly source?: string;
    readonly target?: string;
    readonly read_only?: boolean;
    readonly bind?: { readonly create_host_path?: boolean; readonly selinux?: string };
    /** The source is a path on the node to which the service is pinned, and need not exist on this machine. */
    readonly 'x-on-pinned-node'?: boolean;
    /** For a pinned service: the source, relative to the project. */
    readonly 'x-project-path'?: string;
    readonly volume?: { readonly subpath?: string; readonly nocopy?: boolean };
    /** The mount is inherited through `volumes_from`. It is read-only in this service, but writable in the service that it comes from. */
    readonly 'x-written-elsewhere'?: boolean;
    readonly tmpfs?: { readonly size?: string; readonly mode?: number };
  }[];
}

const units = ['b', 'k', 'm', 'g'];

/** Parses `64m` to bytes. */
function bytesIn(size: string): number | undefined {
  const [, count, unit = 'b'] = /^(\d+)([bkmg])?b?$/i.exec(size) ?? [];
  return count === undefined
    ? undefined
    : Number(count) * 1024 ** units.indexOf(unit.toLowerCase());
}

/**
 * Returns all of a service's mounts in stack file format.
 * @param supportedVolumes The service's volumes, without the fields that swarm services lack.
 * @param projectDir The project directory, if the service may run on nodes that lack it. Bind mounts from it cause a warning.
 * @param note Tells the user about a field that is ignored or changed. The kind `remark` means that no action is needed.
 */
export function mountsOf(
  service: ServiceMounts,
  supportedVolumes: unknown,
  projectDir: string | undefined,
  note: Note,
): readonly Fields[] | undefined {
  const volumes = ((supportedVolumes ?? []) as NonNullable<ServiceMounts['volumes']>).map(
    (volume) => {
      const { type, source = '', tmpfs } = volume;
      if (type === 'bind' && projectDir !== undefined && source.startsWith(`${projectDir}/`))
        note(
          `volumes ${source}`,
          'bind mounts are not copied between nodes; pin the service to this node, or use a config',
        );
      return tmpfs?.size === undefined
        ? volume
        : { ...volume, tmpfs: { size: bytesIn(String(tmpfs.size)) } };
    },
  );
  noteSelinux(service, note);
  noteLostOptions(service, note);
  const all = [...volumes, ...(service.tmpfs ?? []).map(tmpfsMount)];
  // As in the engine, an explicit mount at /dev/shm overrides shm_size.
  if (service.shm_size !== undefined && !all.some(({ target }) => target === '/dev/shm'))
    all.push(sizedTmpfs('/dev/shm', service.shm_size));
  return all.length === 0 ? undefined : (all as readonly Fields[]);
}

const sizedTmpfs = (target: string, size = ''): Fields =>
  withoutEmptyFields({ type: 'tmpfs', target, tmpfs: withoutEmptyFields({ size: bytesIn(size) }) });

/** Converts a tmpfs entry such as `/run:size=64m,mode=755` to a mount. Of its options, only the size is carried over. */
function tmpfsMount(entry: string): Fields {
  const [target, options] = tmpfsParts(entry);
  return sizedTmpfs(target, options.map(sizeIn).find(Boolean));
}

const sizeIn = (option: string): string | undefined => /^size=(.*)/.exec(option)?.[1];

/** Returns the tmpfs mounts whose options a stack file may be unable to express, in the syntax of `docker run --tmpfs`. */
export const tmpfsEntriesOf = ({ tmpfs = [], volumes = [] }: ServiceMounts): readonly string[] => [
  ...tmpfs,
  ...volumes.flatMap(({ target, read_only: isReadOnly, tmpfs: { size, mode } = {} }) => {
    const options = [size && `size=${size}`, isReadOnly && 'ro'].filter(Boolean);
    return mode ? `${target}:${[`mode=${mode.toString(8)}`, ...options].join()}` : [];
  }),
];

/** Matches the tmpfs options that Docker Engine applies anyway, so that dropping them changes nothing. */
const engineDefault = /^(?:defaults|rw|noexec|nosuid|nodev|mode=1777)$/;

/** Warns about the tmpfs options that a stack file drops, unless the service's tmpfs label carries that mount. */
function noteLostOptions(service: ServiceMounts, note: Note): void {
  for (const entry of tmpfsEntriesOf(service)) {
    const [target, options] = tmpfsParts(entry);
    const lost = options.filter(
      (option) => !engineDefault.test(option) && bytesIn(sizeIn(option) ?? '') === undefined,
    );
    if (lost.length === 0 || tmpfsIn(service.labels).has(target)) continue;
    const remedy = isTmpfsEntry(entry)
      ? `; add "${tmpfsLabel}: ${entry}" to the service’s labels, which replaces its tasks`
      : '';
    note(`tmpfs ${target}`, `mounted without ${lost.join(', ')}${remedy}`);
  }
}

function noteSelinux({ volumes = [] }: ServiceMounts, note: Note): void {
  for (const { type } of volumes.filter(({ bind }) => bind?.selinux !== undefined))
    if (type === 'bind')
      note('volumes.bind.selinux', 'ignored; relabel the directory on each node with chcon');
    else note('volumes.bind.selinux', 'not needed; Docker Engine labels volumes itself', 'remark');
}
