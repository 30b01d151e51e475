import {namedScript} from '../shell/script-name.js'
import {cloudInitErrors, RESET_IDENTITY, STATUS_FILE} from './seed-scripts.js'

/** The state of a first boot. It is `running` until a reboot that it asked for, and a template's clean-up, are over. */
export type SeedStatus = 'cleanup-failed' | 'done' | 'failed' | 'running'

/** The name of the script's MIME part, by which the script recognizes the seed image. */
export const STATUS_PART = 'homelab-status'
export const STATUS_PREFIX = 'homelab: first boot: '
/** A serial console has no history, so the status is repeated for readers that connect late. */
export const STATUS_REPEAT_SECONDS = 15

const STATUS_LINE = new RegExp(`${STATUS_PREFIX}(cleanup-failed|done|failed|running)`, 'g')
/** A later reboot, such as one for the coming night, is not part of the first boot. */
const MAX_REBOOT_DELAY_SECONDS = 600

const REPORTING = String.raw`print_status() { head -n 1 ${STATUS_FILE} > /dev/ttyS0; }
# The details in $2 can quote secrets, so they never reach the console.
set_status() {
  printf '${STATUS_PREFIX}%s\n%s\n' "$1" "$2" > /run/cloud-init/homelab.tmp
  mv /run/cloud-init/homelab.tmp ${STATUS_FILE}
}
repeat_status() {
  while grep -q 'filename="${STATUS_PART}"' "$(findfs LABEL=cidata)"; do
    print_status
    sleep ${STATUS_REPEAT_SECONDS}
  done
}`

const WAITING = String.raw`result=/run/cloud-init/result.json
saved_errors=/var/lib/cloud/instance/homelab-errors.json
# cloud-init forgets its errors at a reboot. Only those of modules count, because the reboot may kill cloud-init itself.
save_errors() {
  for file in $result /run/cloud-init/status.json; do
    if grep -q "^ *\"('" $file; then cp $file $saved_errors; return; fi
  done
}
# The checks follow the steps of a reboot, so that it cannot pass between two of them.
may_reboot() {
  # For power_state, a fork of cloud-init calls shutdown after the result was written.
  cat /proc/[0-9]*/cmdline | tr '\0' ' ' | grep -Eq 'bin/cloud-init (modules|--all-stages)' && return
  [ -d /run/systemd/system ] || return
  if grep -q MODE=reboot /run/systemd/shutdown/scheduled; then
    due_usec=$(sed -n 's/^USEC=//p' /run/systemd/shutdown/scheduled)
    [ $((due_usec / 1000000 - $(date +%s))) -le ${MAX_REBOOT_DELAY_SECONDS} ] && return
  fi
  login=org.freedesktop.login1
  busctl get-property $login /org/freedesktop/login1 $login.Manager PreparingForShutdown | grep -q true && return
  ! systemctl is-system-running | grep -Eq 'starting|running|degraded'
}
await_end() {
  trap 'save_errors; exit' TERM
  while [ ! -e $result ] || may_reboot; do
    save_errors
    sleep 2
  done
}`

const FINISH_TEMPLATE = `reset_identity() {
${RESET_IDENTITY}
}
finish() {
  # As the condition of an "if", this would ignore "set -e".
  output=$(reset_identity 2>&1)
  if [ $? = 0 ]; then set_status done; else set_status cleanup-failed "$output"; fi
}`

const MAIN = `report_end() {
  await_end
  if ! grep -qF '"errors": []' $result; then set_status failed "$(cat $result)"
  elif [ -e $saved_errors ]; then set_status failed "$(cat $saved_errors)"
  else finish
  fi
  print_status
}
[ -e ${STATUS_FILE} ] && exit
set_status running
exec < /dev/null > /dev/null 2>&1
trap '' HUP
repeat_status &
report_end &
`

/**
 * The seed's boot hook, which cloud-init runs early in every boot with the seed image. In the background, it waits for
 * the end of the first boot and cleans a template. It writes a status line and any details to `STATUS_FILE`, and prints
 * only that line on the first serial port. None of this needs the guest agent, which many images restrict.
 */
export function statusScript(isTemplate: boolean): string {
  const finish = isTemplate ? FINISH_TEMPLATE : 'finish() { set_status done; }'
  const script = [REPORTING, WAITING, finish, MAIN].join('\n')
  return `#!/bin/sh\n${namedScript('report-status', script, isTemplate ? 'template' : 'vm')}`
}

/** The errors according to the last status in console output: none after a success, and undefined before the end. */
export function errorsOnConsole(text: string): string[] | undefined {
  return errorsOf(lastStatus(text), '')
}

/** The errors in the output of `CLOUD_INIT_RESULT`: none after a success, and undefined if the output is not a result. */
export function errorsInResult(output: string): string[] | undefined {
  const [firstLine = '', ...details] = output.split('\n')
  const status = lastStatus(firstLine)
  if (status !== undefined) return errorsOf(status, details.join('\n').trim())

  // Without a status, cloud-init has skipped the user data, and nothing has cleaned a template.
  const errors = cloudInitErrors(output)
  return errors?.length === 0 ? ['cloud-init did not run the scripts of the seed image'] : errors
}

/** Console output without the repeated status, which would displace the lines that explain a failure. */
export function withoutStatus(text: string): string {
  return text.replaceAll(STATUS_LINE, '')
}

function lastStatus(text: string): SeedStatus | undefined {
  return [...text.matchAll(STATUS_LINE)].at(-1)?.[1] as SeedStatus | undefined
}

function errorsOf(status: SeedStatus | undefined, details: string): string[] | undefined {
  if (status === undefined || status === 'running') return undefined
  if (status === 'done') return []
  if (status === 'cleanup-failed') {
    return [`cannot remove the machine ID and the SSH host keys${details === '' ? '' : `: ${details}`}`]
  }

  const errors = cloudInitErrors(details) ?? []
  return errors.length > 0 ? errors : ['a script or module reported an error']
}
