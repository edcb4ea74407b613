import { errorText } from '../../domain/common/errors.ts';

/*
 * Confines the programs that copy volumes. Whatever a peer, an archive, a repository or a link in the volume makes them do, they have
 * only the listed capabilities, and see no other data of the node.
 */

export type Access = 'ro' | 'rw';

export interface Sandbox {
  readonly capabilities: readonly string[];
  /** Adds `sys_admin` if the working directory has protected attributes, which a copy would otherwise silently lack. */
  readonly copiesAttributes?: boolean;
  /** A private root file system. If absent, the program sees the node's file system. */
  readonly root?: Root;
  /** If set, the program can neither see nor signal other processes. Ignored with `root`, which isolates processes unless `isOnline`. */
  readonly isAlone?: boolean;
  /**
   * If set, the program does not see what is mounted below its working directory. A private `root` always hides those mounts. A program's
   * own option, such as `--one-file-system`, is no substitute: it would also omit btrfs subvolumes and an overlay file system's files.
   */
  readonly hidesMounts?: boolean;
}

/** A root file system with the system's programs, an empty /tmp, and what is listed here. */
interface Root {
  /** The working directory, which appears at `volumePath`. */
  readonly volume?: Access;
  /** Further host paths. Those that exist appear under their own names. */
  readonly paths?: readonly (readonly [Access, string])[];
  /** Keeps the node's network and process IDs, and has no /proc. */
  readonly isOnline?: boolean;
}

export const volumePath = '/natswarm-volume';

/**
 * The capabilities for reading all files. `dac_read_search` is avoided, because its file handles reach the whole disk. A read-only mount
 * prevents writes.
 */
export const readingFiles = ['dac_override'] as const;
/** The capabilities for reading all files and changing their times. */
export const touchingFiles = [...readingFiles, 'fowner'] as const;
/** The capabilities for restoring owners, setgid bits, device nodes and file capabilities. */
const creatingFiles = [...touchingFiles, 'chown', 'fsetid', 'mknod', 'setfcap'] as const;

/**
 * Returns the capabilities for restoring files.
 * Protected attributes are the extended attributes `trusted.*`, and `security.*` other than file capabilities. Only privileged
 * containers create them, and a copy needs `sys_admin`.
 */
export const restoringFiles = (hasProtectedAttributes: boolean): readonly string[] =>
  hasProtectedAttributes ? [...creatingFiles, 'sys_admin'] : creatingFiles;

/** How rsync, tar and restic report a protected attribute that they could not set. */
export const attributeRefused = /xattr(?:(?!xattr).)*operation not permitted/i;

/** Repeats a copy with `sys_admin` if it has met a protected attribute. */
export const withAttributeRetry = <T>(
  copy: (hasProtectedAttributes: boolean) => Promise<T>,
): Promise<T> =>
  copy(false).catch((error: unknown) => {
    if (!attributeRefused.test(errorText(error))) throw error;
    return copy(true);
  });

/**
 * The first of four sandboxes whose root shows only the volume:
 * - `readingVolume` may read the files, and `copyingVolume` may also read protected attributes;
 * - `touchingVolume` may change file times, and `fillingVolume` may create files with any owner and attributes.
 */
export const readingVolume: Sandbox = { capabilities: readingFiles, root: { volume: 'ro' } };
export const copyingVolume: Sandbox = { ...readingVolume, copiesAttributes: true };
export const touchingVolume: Sandbox = { capabilities: touchingFiles, root: { volume: 'rw' } };
export const fillingVolume = (hasProtectedAttributes: boolean): Sandbox => ({
  capabilities: restoringFiles(hasProtectedAttributes),
  root: { volume: 'rw' },
});

/**
 * Builds the private root, and runs the command in it. The root is mounted over /sys, because no path that must be shown lies there.
 * Arguments: pairs of access and path, then `--`, then the command.
 */
const rootScript = String.raw`
show() {
  [ -e "$2" ] || return 0
  [ -w "$2" ] || set -- ro "$2" "$3"
  if [ -d "$2" ]; then mkdir -p "/sys$3"; elif [ ! -e "/sys$3" ]; then install -D /dev/null "/sys$3"; fi
  mount --no-canonicalize --bind -o "nodev,$1" "$2" "/sys$3"
}
mount -t tmpfs -o size=1m,nodev sandbox /sys
mkdir /sys/dev /sys/proc /sys/tmp /sys${volumePath}
mount -t tmpfs -o nodev sandbox /sys/tmp
for dir in /usr /bin /lib /lib64; do
  if [ -L $dir ]; then cp -P $dir /sys; else show ro $dir $dir; fi
done
: >/sys/dev/null
mount --bind /dev/null /sys/dev/null
[ $$ != 1 ] || mount -t proc -o ro,subset=pid proc /sys/proc
while [ "$1" != -- ]; do
  if [ "$2" = . ]; then show $1 . ${volumePath}; else show $1 "$2" "$2"; fi
  shift 2
done
shift
mount -o remount,ro /sys
exec unshare --root=/sys --wd=${volumePath} "$@"`;

/** Bind-mounts the working directory onto itself without its submounts, which hides them. */
const hideScript = 'mount --no-canonicalize --bind . "$PWD"; cd "$PWD"; exec "$@"';

/**
 * The time limit, in seconds, of the search for protected attributes, which delays a copy during which services are stopped. A volume that
 * is too large to search within the limit counts as having such attributes.
 */
const attributeSearchS = 1;
/** Runs the command with only the capabilities in the shell variable `kept`. */
const dropScript = 'exec setpriv --no-new-privs --inh-caps=-all --bounding-set="$kept" -- "$@"';
/** Adds `sys_admin` to `kept` if tar lists a protected attribute (a line that starts with `x:`), or cannot finish its search. */
const searchScript = String.raw`
if { timeout ${attributeSearchS} tar -cvvvf /dev/null --one-file-system --xattrs --xattrs-include='trusted.*' --xattrs-include='security.*' \
  --xattrs-exclude=security.capability . || [ $? = 1 ] || echo '  x: unknown'; } 2>/dev/null | grep -q '^  x: '; then kept=$kept,+sys_admin; fi`;

/** Returns the command line that runs `command` in the sandbox. */
export function sandboxed(
  command: readonly string[],
  { capabilities, copiesAttributes, root, isAlone, hidesMounts }: Sandbox,
): readonly string[] {
  const boundingSet = ['-all', ...capabilities].join(',+');
  const script = `kept=${boundingSet}${copiesAttributes ? searchScript : ''}\n${dropScript}`;
  const dropped = ['sh', '-c', script, 'sandbox', ...command];
  if (root === undefined && hidesMounts)
    return ['unshare', '--mount', 'sh', '-ec', hideScript, 'sandbox', ...dropped];
  if (root === undefined)
    return isAlone ? ['unshare', '--pid', '--kill-child', ...dropped] : dropped;
  const { volume, paths = [], isOnline } = root;
  const namespaces = ['--mount', ...(isOnline ? [] : ['--net', '--pid', '--kill-child'])];
  const shown = [...(volume ? [volume, '.'] : []), ...paths.flat()];
  return ['unshare', ...namespaces, 'sh', '-ec', rootScript, 'sandbox', ...shown, '--', ...dropped];
}
