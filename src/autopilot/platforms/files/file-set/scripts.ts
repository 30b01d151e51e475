import {shellScript} from '../../../../domain/shell/script.js'
import listFiles from './list-files.sh'

/**
 * The exit code with which the file listing scripts report that they do not work on this host, for example because a
 * required tool is missing.
 */
export const UNSUPPORTED = 64

export const REQUIRE_TOOLS = String.raw`export LC_ALL=C
[ "$(echo %C@ | xargs -d '\n' find / -maxdepth 0 -printf 2>/dev/null | tr -d 0-9)" = . ] && command -v gzip >/dev/null ||
  { echo 'GNU find, GNU xargs or gzip is missing' >&2; exit ${UNSUPPORTED}; }`

export const LIST = shellScript([REQUIRE_TOOLS, listFiles], {UNSUPPORTED})

/** Shell script that runs tar with English messages, which `tarWarnings` needs. */
export const READ = 'LC_ALL=C exec tar "$@"'
