import type {WaitCondition} from '../guest/wait-condition.js'
import {namedScript} from '../shell/script-name.js'

/** How much of the end of a failed script's output leaves the container. */
export const OUTPUT_TAIL_BYTES = 4096

/**
 * Both files are unlinked while they are still empty, so not even a crash leaves secrets behind. The output goes to a
 * file, because a daemon that inherits a pipe would keep SSH open. Exit code 255 would look like a failure of SSH.
 */
const RUN_FROM_STDIN = namedScript(
  'run-user-data',
  `folder=$(mktemp -d) || exit
exec 3> "$folder/script" 4< "$folder/script" 5>> "$folder/output" 6< "$folder/output"
chmod 700 "$folder/script" && rm -r "$folder" && cat >&3 || exit
exec 3>&-
script=/proc/$$/fd/4
[ "$(wc -c < "$script")" -eq "$1" ] || { echo 'the script did not arrive completely'; exit 1; }
export PATH="/usr/local/sbin:/usr/local/bin:$PATH"
(exec "$script" < /dev/null >&5 2>&5 4<&- 5>&- 6<&-)
status=$?
[ "$status" -eq 0 ] || tail -c ${OUTPUT_TAIL_BYTES} <&6
[ "$status" -ne 255 ] || status=1
exit "$status"`,
)

/** The command for a container that reads a script from stdin, and runs it only if all of its bytes have arrived. */
export function setupCommand(scriptBytes: number): string[] {
  return ['/bin/sh', '-c', RUN_FROM_STDIN, 'sh', String(scriptBytes)]
}

/** The address that shows that a container's network is up, preferably IPv4. Empty if no NIC is configured to get one. */
export function networkConditions(config: Readonly<Record<string, unknown>>): WaitCondition[] {
  const nics = Object.entries(config)
    .filter(([key]) => /^net\d+$/.test(key))
    .map(([, value]) => String(value))
    .filter((nic) => !nic.includes('link_down=1'))
  if (nics.some((nic) => /\bip=(?!manual)/.test(nic))) return [{kind: 'ip4', text: 'ip4'}]
  if (nics.some((nic) => /\bip6=(?!manual)/.test(nic))) return [{kind: 'ip6', text: 'ip6'}]
  return []
}
