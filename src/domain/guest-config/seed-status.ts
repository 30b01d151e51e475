import {namedScript} from '../shell/script-name.js'
import {shellScript} from '../shell/script.js'
import {FIND_SKIPPED_PART, SKIPPED_USER_DATA} from './cloud-init-messages.js'
import finishTemplate from './scripts/finish-template.sh'
import reportStatus from './scripts/report-status.sh'
import {cloudInitErrors, STATUS_FILE} from './seed-scripts.js'

/** The state of a first boot. It is `running` until a reboot that it asked for, and a template's clean-up, are over. */
export type SeedStatus = 'cleanup-failed' | 'done' | 'failed' | 'running' | 'skipped'

/** The name of the script's MIME part, by which the script recognizes the seed image. */
export const STATUS_PART = 'homelab-status'
export const STATUS_PREFIX = 'homelab: first boot: '
/** A serial console has no history, so the status is repeated for readers that connect late. */
export const STATUS_REPEAT_SECONDS = 15

const STATUS_LINE = new RegExp(`${STATUS_PREFIX}(cleanup-failed|done|failed|running|skipped)`, 'g')

/**
 * The seed's boot hook, which cloud-init runs early in every boot with the seed image. In the background, it waits for
 * the end of the first boot and cleans a template. It writes a status line and any details to `STATUS_FILE`, and prints
 * only that line on the first serial port. None of this needs the guest agent, which many images restrict.
 */
export function statusScript(isTemplate: boolean): string {
  const finish = isTemplate ? finishTemplate : 'finish() { set_status done; }'
  const script = shellScript([FIND_SKIPPED_PART, finish, reportStatus], {
    STATUS_FILE,
    STATUS_PART,
    STATUS_PREFIX,
    STATUS_REPEAT_SECONDS,
  })
  return `#!/bin/sh\n${namedScript('report-status', script, isTemplate ? 'template' : 'vm')}\n`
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
  if (status === 'skipped') return [SKIPPED_USER_DATA]
  if (status === 'cleanup-failed') {
    return [`cannot remove the machine ID and the SSH host keys${details === '' ? '' : `: ${details}`}`]
  }

  const errors = cloudInitErrors(details) ?? []
  return errors.length > 0 ? errors : ['a script or module reported an error']
}
