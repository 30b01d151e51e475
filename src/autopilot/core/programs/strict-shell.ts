/**
 * Matches a loop over a command's output, such as `for db in $(psql …)`, which silently does nothing if the command
 * fails.
 */
const LOOP = /\bfor\s+\w+\s+in\b[^;\n]*(?:\$\(|`)/

/**
 * Bash code that aborts a user's hook if a command inside `$(…)` fails, which `set -e` can miss. It ignores harmless
 * failures, such as grep finding no match.
 * Arguments of `watch`: $1: number of commands in the failed pipeline, $2: exit code of its first command
 */
const WATCH = `watch() { local expected='(2> ?/dev/null|[$][(]ls )[^;)]*[|] *'; case "$BASH_SUBSHELL $1 $2 $BASH_COMMAND" in
'0 '* | *' 1 '?' ls '* | *'2> /dev/null'* | *' 1 1 '*'grep '* | *' 1 1 [ '* | *' 1 1 pidof '* | *' '[2-9]' 0 '* | *' '[2-9]' 141 '*) ;;
*) [[ $BASH_EXECUTION_STRING =~ $expected"$BASH_COMMAND" ]] || { echo "$BASH_COMMAND has failed" >&2; kill -USR1 $$; } ;; esac; }
trap 'exit 1' USR1; trap 'watch \${#PIPESTATUS[@]} \${PIPESTATUS[0]}' ERR
`

/**
 * Shell script that runs the command in $2 and stops at the first failure, even inside a pipe: `pg_dump … | gzip` must
 * fail if pg_dump does. If no installed shell supports `pipefail`, commands with a pipe are refused.
 */
const STRICT = `watch=$1; line=$2; shift 2
if command -v bash >/dev/null; then exec bash -e -E -o pipefail -c "$watch$line" sh "$@"; fi
if (set -o pipefail) 2>/dev/null; then exec sh -e -o pipefail -c "$line" sh "$@"; fi
case $line in *[!\\|]\\|[!\\|]*) echo 'a pipe needs bash, which is not installed' >&2; exit 1 ;; esac
exec sh -e -c "$line" sh "$@"`

/** Shell snippet that changes to the folder of a Compose project. */
const ENTER = 'if [ -d "$1" ]; then cd "$1"; else cd "${1%/*}"; fi\n'

/**
 * Returns the `sh` arguments that run a user's command so that any failure in it is detected.
 * @param directory the working directory, or a file in it; by default, the login directory
 */
export function strictShellArguments(line: string, directory: string | undefined): string[] {
  const watch = LOOP.test(line) && !/\bset \+e/.test(line) ? WATCH : ''
  return ['-c', STRICT, 'sh', watch, `${directory === undefined ? '' : ENTER}${line}`, directory ?? '']
}
