import {met, pending, type ConditionVerdict} from '../guest/wait-condition.js'
import {hasSkippedPart, SKIPPED_USER_DATA} from './cloud-init-messages.js'

/** The command that prints the status. All releases of cloud-init support this form, unlike `--format json`. */
export const CLOUD_INIT_STATUS = ['cloud-init', 'status', '--long'] as const

/**
 * Decides from the output of `cloud-init status --long` whether cloud-init is done.
 * @param output output of the command; with an exit code of 2, `status: done` means that cloud-init recovered from errors
 */
export function cloudInitVerdict(output: string): ConditionVerdict {
  const fields = new Map(
    [...output.matchAll(/^([a-z_]+):[ \t]*(.*)$/gm)].map((match) => [match[1] ?? '', (match[2] ?? '').trim()]),
  )
  const extended = fields.get('extended_status') ?? ''
  const status = fields.get('status') ?? ''
  const detail = errorDetail(output)
  if (status === 'error' || extended.startsWith('error')) {
    return {state: 'impossible', seen: `cloud-init reports an error${detail === undefined ? '' : `: ${detail}`}`}
  }

  if (status === 'disabled') return {state: 'impossible', seen: 'cloud-init is disabled in the guest'}
  if (status === 'done' && hasSkippedPart(output)) return {state: 'impossible', seen: SKIPPED_USER_DATA}
  if (status === 'done') return met(extended.startsWith('degraded') ? 'done, with recovered errors' : 'done')
  return pending(status === '' ? 'cloud-init has not started yet' : `cloud-init: ${status}`)
}

/** The first error of cloud-init: listed under `errors:`, and under `detail:` in older releases. */
function errorDetail(output: string): string | undefined {
  const listed = /^errors:[ \t]*\n[ \t]+-[ \t]*(\S.*)$/m.exec(output)?.[1]
  const inline = /^errors:[ \t]*\[(\S.*)\]$/m.exec(output)?.[1]
  const detail = /^detail:[ \t]*\n?(\S.*)$/m.exec(output)?.[1]
  return (listed ?? inline ?? detail)?.trim()
}
