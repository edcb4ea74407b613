/*
 * The shell scripts of `Stage`. Each runs in the volume, with the stage's directory as `$1`.
 *
 * A listing has sorted records `KEY \t SHAPE \t PATH \0`. SHAPE is what a copy has too. KEY changes with every write:
 *
 * - `d`: the directory exists. It has no further key, because a change of a directory must not remove its files.
 * - `a…`: the attributes of a directory.
 * - `f…`: anything else. `fhot…` was written too recently for its times to show further writes, and equals no later record.
 */

const prelude = 'export LC_ALL=C; work=$1; paths() { grep -z "$1" "$work/$2" | cut -z -f3-; }';
const shape = String.raw`-printf '\t%y %m %U %G %T@' \( -type d -o -printf ' %s' \) -printf '\t%p\0'`;

/** Lists the volume as `now`, and removes from the copy what has changed. `$2` is the time from which files are hot. */
export const compareScript = String.raw`${prelude}
find . ! -type s \( -type d -printf 'd\t\t%p\0a' -o -printf f \) \( ! -newerct "@$2" -o -printf "hot$2." \) \
  -printf '%C@ %D:%i %n %k' ${shape} >"$work/now"
listed=$?
cd "$work" && sort -z -T . -o now now && comm -z -13 known now >new && comm -z -23 known now >gone || exit 2
cd tree && paths '^[df]' gone | xargs -0r rm -rf -- || exit 2
exit $listed`;

/** Gives the placeholders the attributes of their files. */
export const attributesScript = `${prelude}
paths '^f' known | xargs -0r cp -a --attributes-only --preserve=xattr --parents -t "$work/tree" -- || exit 1`;

/** Copies what is `new`. The attributes of directories come last, because the other steps change their times. */
export const copyScript = String.raw`${prelude}
(cd "$work/tree" && paths '^d' new | xargs -0r mkdir -p --) || code=1
paths '^f' new | xargs -0r cp -a --preserve=xattr --reflink=auto --parents -t "$work/tree" -- || code=1
{ paths '^a' new; paths '^[df]' new | xargs -0r dirname -z; } | sort -zu -T "$work" |
  rsync -dpogtAX --numeric-ids --modify-window=-1 --existing -f '-! */' --from0 --files-from=- . "$work/tree/" || code=1
[ -z "$code" ]`;

/** Succeeds if the file `$2` can be copied without taking space. */
export const reflinkScript = 'cp --reflink=always -- "$2" "$1/probe" && rm "$1/probe"';

/** Prints the first entry in which the copy differs from the last listing. */
export const differenceScript = String.raw`${prelude}
cd "$work/tree" && find . ${shape} >../copied && cd .. || exit 2
grep -zv '^d' now | cut -z -f2- | sort -z -T . >wanted && cut -z -f2- copied | sort -z -T . -o copied || exit 2
comm -z -3 wanted copied | head -z -n 1 | sed -z 's/^\t*[^\t]*\t//'`;
