import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import {RULE} from '../../../domain/entry/network.js'
import {failure, type Failure} from '../../../domain/failure.js'
import {CLUSTER_FIREWALL} from '../../../domain/resource/firewall/format.js'
import {decodeItem, memberAddress, rowFrom, splitKey, type Row} from '../../../domain/resource/firewall/items.js'
import {isSwitchedOn, stepCanLockOut, stepsOf, type FirewallStep} from '../../../domain/resource/firewall/steps.js'
import type {Change} from '../../../domain/resource/resource.js'
import {settingsFrom} from '../../../domain/resource/settings.js'
import {homelab, prose, type Prose} from '../../../domain/text/advice.js'
import type {ClusterReader} from '../../../repositories/resource/reader.js'
import type {Assessment, PlanContext, Refusal} from '../kind.js'
import {gapsAfterPlan} from './gaps.js'
import {findOwner} from './read.js'
import {brokenReferences} from './references.js'
import {requestOf} from './write.js'

/** A placeholder location for a guest that the plan creates. Requests for it are validated, but never sent. */
const NEW_GUEST = {base: '/nodes/{node}/qemu/{vmid}/firewall', values: {node: 'node', vmid: '100'}}

/** Proxmox VE accepts other keys in a rule that inserts a security group, but does not store them (`format_rules`). */
const GROUP_RULE_KEYS: ReadonlySet<string> = new Set(['action', 'comment', 'enable', 'iface', 'type'])

/**
 * Checks a firewall change. Invalid changes are returned as refusals. Fails with `node-offline`, `ambiguous-name` or
 * `permission` if the owner cannot be looked up. Passes on the failures of API requests.
 */
export function assessFirewall(change: Change, context: PlanContext): ResultAsync<Assessment, Failure> {
  const {action, id, keys, settings} = change
  const {changes, reader} = context
  return safeTry(async function* () {
    if (action === 'delete') {
      const hint = 'Remove "absent". To remove its settings, use null and rules: []'
      return ok({refusals: [{failure: failure('refused', 'cannot be deleted', {hint})}]})
    }

    const owner = yield* findOwner(reader, id)
    // A missing node is reported by the assessment of the node resource.
    if (owner === undefined && id.startsWith('node/')) return ok({})

    const steps = stepsOf(change, owner?.place ?? NEW_GUEST)
    const hasMacro = steps.some(({parameters}) => parameters['macro'] !== undefined)
    const macros = hasMacro ? yield* reader.rows('/cluster/firewall/macros') : []
    const knownMacros = new Set(macros.map(({macro}) => String(macro).toLowerCase()))
    const refusals = [
      ...steps.flatMap((step) => mistakesOf(step, reader, knownMacros)),
      ...keys.flatMap((key) => duplicatesIn(key, change).map((address) => invalid(key, `lists ${address} twice`))),
    ]
    const references = yield* brokenReferences(change, context)

    // The cluster firewall is disabled first and enabled last, so rule changes can only cause a lockout if it is on
    // both before and after.
    let isOn = false
    if (steps.some((step) => stepCanLockOut(step, true))) {
      const options = settingsFrom(yield* reader.object('/cluster/firewall/options'), () => true)
      const switching = changes.find((other) => other.kind === change.kind && other.id === CLUSTER_FIREWALL)
      isOn = isSwitchedOn(options) && (switching?.keys.includes('enable') !== true || isSwitchedOn(switching.settings))
    }

    const isSwitchedOnNow = id === CLUSTER_FIREWALL && keys.includes('enable') && isSwitchedOn(settings)
    const canLockOut = isSwitchedOnNow || steps.some((step) => stepCanLockOut(step, isOn))
    const writes = steps.filter(({method}) => method !== 'delete')
    const warnings = [
      ...writes.flatMap((step) => reader.api.warnings(requestOf(reader, step))),
      ...(references.warnings ?? []),
      ...(await gapsAfterPlan(change, context)),
      ...(canLockOut ? ['this can block access to the nodes'] : []),
    ]
    return ok({refusals: [...refusals, ...(references.refusals ?? [])], warnings, canLockOut})
  })
}

function invalid(key: string, message: string, hint?: Prose): Refusal {
  return {key, failure: failure('invalid-parameter', message, defined({hint}))}
}

/** Why the server would reject a request, or would not store it as sent. */
function mistakesOf(step: FirewallStep, reader: ClusterReader, macros: ReadonlySet<string>): Refusal[] {
  const {entry, id, method, parameters, place} = step
  if (method === 'delete') return []

  const errors = reader.api.errors(requestOf(reader, step))
  // The files of the firewall have one line for each item, and the server does not escape line breaks.
  for (const [key, value] of Object.entries(parameters)) {
    if (/[\n\r]/.test(String(value))) errors.push([key, 'must not contain a line break'])
  }

  if (splitKey(step.key).type === 'option') return errors.map(([, reason]) => invalid(step.key, reason))

  if (entry === RULE && method === 'post') errors.push(...ruleErrors(rowFrom(parameters), place.base, macros))
  if (entry.parent !== undefined && /\/0+$/.test(id)) errors.push(['cidr', 'an IP set cannot contain a /0 network'])
  if (entry.parent !== undefined && id === '') errors.push(['cidr', 'missing'])

  const subject = entry === RULE ? `rule ${step.ruleNumber ?? ''}`.trim() : `${entry.noun} ${id}`
  return [...new Map(errors)].map(([key, reason]) => {
    const field = Object.entries(entry.fields).find(([, {api}]) => api === key)?.[0] ?? key
    const value = parameters[key] === undefined ? '' : ` ${JSON.stringify(parameters[key])}`
    const hint =
      key === 'macro' ? prose`To list the macros: ${homelab`proxmox api get /cluster/firewall/macros`}` : undefined
    return invalid(step.key, `${subject}: ${field}${value}: ${reason}`, hint)
  })
}

/** The checks of `verify_rule` in pve-firewall that the API schema does not have. */
function ruleErrors(rule: Row, base: string, macros: ReadonlySet<string>): [string, string][] {
  const {action = '', iface, macro, proto, type} = rule
  const isInGroup = base.includes('{group}')
  const errors: [string, string][] = []
  if (type === 'group') {
    if (isInGroup) errors.push(['type', 'a security group cannot contain another one'])

    for (const key of Object.keys(rule).filter((name) => !GROUP_RULE_KEYS.has(name))) {
      errors.push([key, 'cannot be used with the direction group'])
    }
  } else if (!['ACCEPT', 'DROP', 'REJECT'].includes(action)) {
    errors.push(['action', 'must be ACCEPT, DROP or REJECT'])
  }

  if (macro !== undefined && !macros.has(macro.toLowerCase())) errors.push(['macro', 'unknown macro'])

  for (const key of ['dport', 'sport', 'icmp-type']) {
    if (rule[key] !== undefined && proto === undefined) errors.push([key, 'needs a protocol'])
  }

  if (iface !== undefined && isInGroup) errors.push(['iface', 'cannot be used in a security group'])
  if (iface !== undefined && base.includes('{vmid}') && !/^net\d+$/.test(iface)) {
    errors.push(['iface', 'must be a network device of the guest, such as net0'])
  }

  return errors
}

function duplicatesIn(key: string, {settings}: Change): string[] {
  const addresses = splitKey(key).type === 'ipset' ? decodeItem(settings[key]).rows.map(memberAddress) : []
  return addresses.filter((address, index) => addresses.indexOf(address) < index)
}
