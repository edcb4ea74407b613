import { type Fields, filledOnly, type Note } from './kept-fields.ts';

export interface ServiceMounts {
  readonly shm_size?: string;
  readonly tmpfs?: readonly string[];
  readonly volumes?: readonly {
    readonly type: string;
    readonly source?: string;
    readonly target?: string;
    readonly read_only?: boolean;
    readonly bind?: { readonly create_host_path?: boolean };
    /** The source is a path on the node to which the service is pinned, not on this machine. */
    readonly 'x-on-pinned-node'?: boolean;
    /** For a pinned service: the source, relative to the project. */
    readonly 'x-project-path'?: string;
    readonly volume?: { readonly subpath?: string };
    /** It is read-only here, and writable in the service that `volumes_from` names. */
    readonly 'x-written-elsewhere'?: boolean;
    readonly tmpfs?: { readonly size?: string };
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
 * All mounts of a service in the form of stack files.
 * @param kept its volumes, without fields that services lack
 */
export function mountsOf(
  service: ServiceMounts,
  kept: unknown,
  projectDir: string | undefined,
  note: Note,
): readonly Fields[] | undefined {
  const volumes = ((kept ?? []) as NonNullable<ServiceMounts['volumes']>).map((volume) => {
    const { type, source = '', tmpfs } = volume;
    if (type === 'bind' && projectDir !== undefined && source.startsWith(`${projectDir}/`))
      note(
        `volumes ${source}`,
        'bind mounts are not copied between nodes; pin the service to this node, or use a config',
      );
    return tmpfs?.size === undefined
      ? volume
      : { ...volume, tmpfs: { size: bytesIn(String(tmpfs.size)) } };
  });
  const all = [
    ...volumes,
    ...(service.tmpfs ?? []).map((text) => tmpfsMount(text, note)),
    ...(service.shm_size === undefined ? [] : [memory('/dev/shm', service.shm_size)]),
  ];
  return all.length === 0 ? undefined : (all as readonly Fields[]);
}

const memory = (target: string, size = ''): Fields =>
  filledOnly({ type: 'tmpfs', target, tmpfs: filledOnly({ size: bytesIn(size) }) });

/** A line such as `/run:size=64m,mode=755`. */
function tmpfsMount(text: string, note: Note): Fields {
  const [target = '', options = ''] = text.split(':');
  const words = options.split(',').filter(Boolean);
  const size = words.find((word) => word.startsWith('size='));
  // these are the engine's own
  const others = words.filter(
    (word) => word !== size && !/^(?:rw|noexec|nosuid|nodev|mode=1777)$/.test(word),
  );
  if (others.length > 0) note(`tmpfs ${target}`, `mounted without ${others.join(', ')}`);
  return memory(target, size?.slice('size='.length));
}
