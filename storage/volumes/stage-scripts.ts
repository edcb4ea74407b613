/*
 * The bash scripts of `Stage`, which builds a local stand-in for a volume so that its containers are paused only briefly for a backup.
 * The first pass is a restic snapshot taken while the containers run. A file that the first pass has already stored gets a placeholder,
 * which is a sparse file with the same size and attributes. Every other file is copied.
 *
 * Each script runs in the volume, with the stage's directory as `$1`. They work on sorted lists of records `VERSION \t DETAIL \t PATH \0`.
 *
 * A VERSION names one state of one inode: its type, mode, owner, mtime, size, device, inode number and ctime. A second write in the same
 * clock tick may leave the version unchanged. So while the containers run, a version is trusted only if its ctime is not newer than the
 * time `$2`. In the scripts that list and copy files, an empty `$2` means that the containers are paused or stopped.
 *
 * - `first`: the volume's entries before the first pass. DETAIL is the size on the disk in KiB.
 * - `now`: the volume's entries at the latest listing, in the same format. `unsorted` is `now` in the order of `find`.
 * - `sides`: the files of `first` and the files of the first pass's snapshot in one list, sorted so that they can be compared.
 * - `known`: the files of `first` that the first pass has stored in that same version, and that have a placeholder.
 * - `wanted`: the regular files that are to be copied next, with one path for each version.
 * - `plan`: like `wanted`, but DETAIL is the stage's file that is to receive the version.
 * - `placeholders.list`, `copies.list`: the stage's files that have received their versions, without PATH.
 * - `placeholders.links`, `copies.links`: like `plan`, with one record for each hard link to create in the final directory `tree`.
 */

/** One `cp` copies `size` files. Their file descriptors start above bash's own descriptors, and stay below the usual limit of 1,024. */
export const batch = { size: 500, firstDescriptor: 300 } as const;

const version = '%y %m %U %G %T@ %s %D %i %C@';
/** The `find` action that prints a record. It is a single action, so that a file which vanishes has a whole record or none. */
const printRecord = String.raw`-printf '${version}\t%k\t%p\0'`;
const tar = `tar --absolute-names --numeric-owner --xattrs --xattrs-include='*' --file="$work/others.tar"`;

/** The start of every script. `is_live` succeeds while the volume's containers run, when files may vanish and errors are tolerated. */
const prelude = String.raw`set -eo pipefail; export LC_ALL=C TMPDIR=$1; work=$1 since=$2
settled=$([ -z "$since" ] || echo "! -newerct @$since")
is_live() { [ -n "$since" ]; }
paths() { sed -zn "/^$1/p" "$work/$2" | cut -z -f3-; }
by_version() { join -z -t $'\t' "$@"; }
one_path_each() { sort -zu -t $'\t' -k1,1 "$@"; }
remove_files() { cut -z -f2 | xargs -0r rm -f --; }`;

/** Writes the list `first`, and creates the other lists empty. */
export const beginScript = `${prelude}
{ find . ! -type s $settled ${printRecord} || is_live; } | sort -zu >"$work/first"
cd "$work"; touch known placeholders.list copies.list`;

/** Writes `now` and `wanted`, and removes outdated copies. Prints something if the volume has changed since `first`. */
export const compareScript = `${prelude}
find . ! -type s ${printRecord} >"$work/unsorted" || is_live
cd "$work"; sort -zu unsorted >now
comm -z -23 now known | sed -zn '/^f/p' | one_path_each >changed
by_version -v1 changed copies.list >wanted
by_version -v1 copies.list changed | remove_files
by_version -o 1.1,1.2 copies.list changed >kept; mv kept copies.list
cmp -s first now || echo changed`;

/**
 * Returns the script that copies the files in `plan`, and adds them to the list `STORE.list`. A volume's path may lead to another file at
 * any moment, so `cp` reads from open descriptors. A copy is kept only if the open file still has the planned version afterwards.
 * `cp` names each copy after its source, so the plan names each receiving file after the descriptor's number.
 */
const followPlan = (store: string, flag: string): string => `
cut -z -f2- "$work/plan" >"$work/steps"
while mapfile -d '' -n ${batch.size} steps && [ -n "$steps" ]; do (
  for step in "\${steps[@]}"; do
    file=\${step%%\t*} path=\${step#*\t}; dir=\${file%/*} descriptor=\${file##*/}
    if [[ -f $path && ! -L $path ]] && eval exec $descriptor'<"$path"'; then open+=" /proc/self/fd/$descriptor"; fi
  done
  [ -n "$open" ] || exit 0
  cp -Lp --preserve=xattr ${flag} -t "$work/$dir" $open
  find -H $open $settled -printf "${version}\t$dir/%f\\0"
) done <"$work/steps" | sort -z >"$work/received"
cd "$work"; cut -z -f1,2 plan >planned
comm -z -23 planned received | remove_files
comm -z -12 planned received | sort -z -o ${store}.list - ${store}.list`;

/** Sorts the list that `bothSides` in `stored-versions.ts` yields. */
export const sortSidesScript = `${prelude}
cd "$work"; sort -z -o sides sides`;

/** Sorts `known`, and lists its files in `wanted`. */
export const wantKnownScript = `${prelude}
cd "$work"; rm sides; sort -z -o known known; one_path_each known >wanted`;

/** Gives the placeholders their files' attributes, and removes from `known` the files that have changed meanwhile. */
export const placeholdScript = `${prelude}${followPlan('placeholders', '--attributes-only')}
cut -z -f1 placeholders.list | by_version - known >kept; mv kept known`;

/**
 * Copies the planned files into the stage.
 * Whatever is not a regular file is archived anew each time, in the order of `find`, which tar needs to restore directories. Prints
 * the capabilities that the sandbox has granted.
 */
export const copyScript = `${prelude}
paths '[^f]' unsorted | ${tar} --create --no-recursion --null --files-from=- || is_live
${followPlan('copies', '--reflink=auto')}
sed -n 's/^CapEff:\t/0x/p' /proc/self/status`;

/** Succeeds if the file `$2` can be copied without taking space. */
export const reflinkScript = 'cp --reflink=always -- "$2" "$1/probe" && rm "$1/probe"';

/** Creates the tree's directories, and writes the `.links` lists. All paths of one version link to one copy, which keeps hard links. */
export const layOutScript = `${prelude}
cd "$work"
by_version copies.list now | cut -z -f1,2,4- >copies.links
comm -z -12 now known | by_version -v1 - copies.list | by_version placeholders.list - | cut -z -f1,2,4- >placeholders.links
mkdir tree; cd tree; paths d unsorted | xargs -0r mkdir -p --`;

/**
 * Extracts everything but regular files into the tree. Any output counts as a failure, because tar only warns of an attribute it cannot
 * set.
 */
export const extractScript = `${prelude}
said=$(${tar} --extract --warning=no-timestamp -C "$work/tree" 2>&1) && [ -z "$said" ] || { echo "$said" >&2; exit 1; }`;

/** Prints the first path at which the tree differs from `now` in its type, mode, owner, time or, unless it is a directory, size. */
export const differenceScript = String.raw`${prelude}
shapes() { sed -zE 's/^(d( \S+){4}|[^d]( \S+){5})[^\t]*\t\S*/\1/' | sort -z; }
cd "$work/tree"; shapes <../now >../shapes
find . ${printRecord} | shapes | comm -z -3 - ../shapes | sed -zn '1s/^\t*[^\t]*\t//p'`;
