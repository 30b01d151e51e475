import type {GuestOptions} from '../../domain/guest-config/options.js'
import type {GuestType} from '../../domain/guest.js'
import {MASK} from '../../domain/text/mask.js'
import {Secret} from '../../domain/text/secret.js'
import {explainProblem, schemaObjections} from '../parameter-errors.js'

/** Options that will be sent. */
export interface PlannedOptions {
  readonly type: GuestType
  /** True if the options change an existing guest, e.g. a clone; false if they create one. */
  readonly existing: boolean
  readonly options: GuestOptions
  /** Full version of the server, e.g. `9.2.11`. */
  readonly release: string
}

/** An option that Proxmox VE does not accept. */
export interface RefusedOption {
  readonly option: string
  readonly value: string
  readonly reason: string
}

/**
 * Predicts which options the server would reject with "Parameter verification failed", from the API schema of its
 * release. A server that is newer than the bundled schemas may accept them anyway.
 */
export async function refusedOptions({existing, options, release, type}: PlannedOptions): Promise<RefusedOption[]> {
  const path = `/nodes/{node}/${type}`
  const sent = Object.entries(options).map(([key, value]) => [key, textOf(value)] as const)
  const errors = await schemaObjections(
    {release, method: existing ? 'put' : 'post', path: existing ? `${path}/{vmid}/config` : path},
    {node: 'node', vmid: '100', ...Object.fromEntries(sent)},
  )
  return Object.entries(errors).map(([option, problem]) => {
    const value = options[option]
    const secret = value instanceof Secret ? value.reveal() : undefined
    const reason = secret !== undefined && problem.includes(secret) ? 'not accepted' : explainProblem(problem, release)
    return {option, value: secret === undefined ? textOf(value ?? '') : MASK, reason}
  })
}

function textOf(value: Secret | boolean | number | string): string {
  if (value instanceof Secret) return value.reveal()
  return typeof value === 'boolean' ? String(Number(value)) : String(value)
}
