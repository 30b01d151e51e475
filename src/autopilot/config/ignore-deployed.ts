/**
 * `autopilot ignore` for a deployed autopilot. The findings are in the container, but the config files are on this
 * machine. The container may be hostile, so it only proposes an entry, which is checked here.
 */

import {ok, type Result} from 'neverthrow'
import * as z from 'zod/mini'
import {parseIgnoreRule} from '../../domain/audit/ignore.js'
import {fail, type Failure} from '../../domain/failure.js'
import {homelab, prose} from '../../domain/text/advice.js'
import type {AutopilotSettings} from '../core/settings/settings.js'
import {inline} from './draft.js'
import {isAboveSources, serviceEntry, type ServiceEntry} from './ignore.js'

/** One visible line, without a `${VARIABLE}` that a config file could expand. */
const line = z.string().check(
  z.minLength(1),
  z.maxLength(4096),
  z.refine((text) => !/[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]|\$\{/u.test(text)),
)

const serviceProposal = z.object({
  setting: z.enum(['not_backed_up', 'volatile']),
  service: line,
  vmid: z.optional(z.int()),
  code: line,
  subject: line,
  notices: z.array(z.string().check(z.regex(/^[\da-f]{1,64}$/))),
})

const auditProposal = z.object({
  setting: z.literal('audit.ignore'),
  entries: z.array(line).check(z.minLength(1), z.maxLength(100)),
})

/** The part of the container's `ignore --dry-run --json` that is used. */
export const proposalSchema = z.discriminatedUnion('setting', [serviceProposal, auditProposal])

export type ServiceProposal = z.infer<typeof serviceProposal>

/**
 * Returns the entry for a proposal, with wildcards escaped. Fails with `refused` unless it names a service that this
 * machine knows, and one path or component.
 * @param chosen the folder that the user has asked for
 */
export function checkServiceProposal(
  {services}: AutopilotSettings,
  proposal: ServiceProposal,
  chosen?: string,
): Result<ServiceEntry, Failure> {
  const {setting, subject, vmid} = proposal
  // A new service entry would make `deploy` grant access to its guest, so the container must not invent one.
  const service = services.find(({name}) => name === proposal.service)
  if (service === undefined || (service.vmid ?? vmid) !== (vmid ?? service.vmid)) {
    return refuse(`the service ${inline(proposal.service)} is unknown here, or is another guest`, setting, [subject])
  }

  if (chosen !== undefined && chosen.replace(/(.)\/+$/, '$1') !== subject) {
    return refuse('it is not the folder of --path', setting, [subject])
  }

  if (setting === 'volatile' && (!isOneFolder(subject) || isAboveSources(service, subject))) {
    return refuse(`it does not name one folder of ${service.name}`, setting, [subject])
  }

  return ok(serviceEntry(service, {setting, subject}, proposal.code))
}

/** Fails with `refused` unless each entry for `audit.ignore` names one VMID and one reason. */
export function checkAuditProposal(entries: readonly string[]): Result<readonly string[], Failure> {
  const broad = entries.filter((entry) => {
    const {guest = '', reason} = parseIgnoreRule(entry).unwrapOr(undefined) ?? {}
    return !/^\d+$/.test(guest) || reason === undefined
  })
  return broad.length === 0 ? ok(entries) : refuse('it does not name one guest and one reason', 'audit.ignore', broad)
}

/** True for `/srv/inbox` and `redis:/data`. A relative pattern would match at any depth. */
function isOneFolder(subject: string): boolean {
  const names = /^(?:[\w.-]+:)?\/(.+)$/.exec(subject)?.[1]?.split('/')
  return names?.every((name) => !['', '.', '..'].includes(name)) === true
}

function refuse(reason: string, setting: string, entries: readonly string[]): Result<never, Failure> {
  return fail('refused', `cannot accept ${inline(entries)} for ${setting} from the container: ${reason}`, {
    hint: prose`If you have checked the entry, add it by hand. Then run: ${homelab`autopilot deploy`}`,
  })
}
