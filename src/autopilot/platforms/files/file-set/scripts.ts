/**
 * The exit code with which the file listing scripts report that they do not work on this host, for example because a
 * required tool is missing.
 */
export const UNSUPPORTED = 64

const GONE = 'No such file or directory|Not a directory'

export const REQUIRE_TOOLS = String.raw`export LC_ALL=C
[ "$(echo %C@ | xargs -d '\n' find / -maxdepth 0 -printf 2>/dev/null | tr -d 0-9)" = . ] && command -v gzip >/dev/null ||
  { echo 'GNU find, GNU xargs or gzip is missing' >&2; exit ${UNSUPPORTED}; }`

/**
 * Shell script that prints the current time, then the metadata of each file to back up. Exits with code 1 if a file
 * vanishes meanwhile.
 * It lists the files with tar, so that exclude patterns work as in a tar backup. This is fast, because tar reads no
 * contents when writing to /dev/null.
 * The metadata comes from find, because the `stat` of uutils (Ubuntu 26.04) alters names that are not UTF-8.
 * $0: working directory, other arguments: paths and exclude options for tar. Paths must start with `./`, so that find
 * takes no name for an option or operator.
 */
export const LIST = String.raw`${REQUIRE_TOOLS}
cd "$0" || exit 2
exec 3>&1
errors=$({ { printf '%s\0' "$(date +%s)"
  { tar --create --file=/dev/null --verbose --quoting-style=escape --warning=no-file-ignored --warning=no-file-changed "$@" ||
    [ $? = 1 ] || echo tar failed >&2; } |
  { sed 's/\\\\/\\134/g; s/\\\([0-3]\)/\\0\1/g' || echo sed failed >&2; } |
  { xargs -r -d '\n' printf '%b\0' || echo printf failed >&2; } |
  { xargs -r -0 sh -c 'exec find "$@" -maxdepth 0 -printf "%n %D %i %s %y %m %U %G %T@ %C@ %p\0"' sh ||
    [ $? = 123 ] || echo find failed >&2; }
} | gzip >&3; } 2>&1) || exit 2
[ -n "$errors" ] || exit 0
printf %s "$errors" | grep -vx 'tar failed' >&2
printf %s "$errors" | grep -Eqv '^([^ :]*/)?tar: |^tar failed$|: (${GONE})$' && exit ${UNSUPPORTED}
printf %s "$errors" | grep -qx 'tar failed' && exit 2
exit 1`

/** Shell script that runs tar with English messages, which `tarWarnings` needs. */
export const READ = 'LC_ALL=C exec tar "$@"'
