import type {EntryKind, Parameters, Place} from '../../entry/kind.js'
import {canLockOut} from '../../entry/lockout.js'
import {ALIAS, FIREWALL_OPTIONS, IP_SET, IP_SET_MEMBER, RULE, SECURITY_GROUP} from '../../entry/network.js'
import type {Change} from '../resource.js'
import type {Settings} from '../settings.js'
import {CLUSTER_FIREWALL} from './format.js'
import {decodeItem, memberAddress, rowFrom, splitKey, type Item, type Row} from './items.js'
import {ruleEdits} from './rule-edits.js'

/**
 * The order of the requests, across all firewalls of a plan. Everything is added before anything is removed, because an item can
 * move from one firewall to another. A policy acts like a last rule, so the options change between the two.
 */
const PHASES = [
  'switch off',
  'add aliases',
  'add sets',
  'add group rules',
  'add rules',
  'set options',
  'remove rules',
  'remove group rules',
  'remove members',
  'remove sets',
  'remove aliases',
  'switch on',
] as const

/** A node evaluates its own rules before those of the cluster, and the switch of the cluster overrides all others. */
const CLUSTER_FIRST: ReadonlySet<string> = new Set(['switch off', 'remove rules'])

/** One write request. */
export interface FirewallStep {
  readonly phase: (typeof PHASES)[number]
  /** The ID of the firewall, and the setting that the request belongs to. */
  readonly owner: string
  readonly key: string
  readonly entry: EntryKind
  readonly place: Place
  readonly method: 'delete' | 'post' | 'put'
  readonly id: string
  readonly parameters: Parameters
  /** Position of the rule in its list, starting at 1. Used in messages. */
  readonly ruleNumber?: number
  /** The rule list just before the request. */
  readonly expected?: readonly Row[]
  /** What the request does to the traffic. Absent if it has no effect. */
  readonly effect?: {readonly action: 'change' | 'create' | 'delete'; readonly parameters: Parameters}
}

type ItemStep = Omit<FirewallStep, 'key' | 'owner'>

/** True if the firewall of the cluster is on. A value above 1 is the time at which it was switched on for a minute. */
export const isSwitchedOn = (settings: Settings): boolean => Number(settings['enable'] ?? 0) > 0

/**
 * Returns the requests that apply a change to one firewall.
 * @param place API path of the owner's firewall
 */
export function stepsOf({id: owner, keys, present, settings}: Change, place: Place): FirewallStep[] {
  const itemOf = (all: Settings | undefined, key: string) =>
    all?.[key] === undefined ? undefined : decodeItem(all[key])
  const stepsFor = (key: string): ItemStep[] => {
    const {name, type} = splitKey(key)
    if (type === 'option') return [optionStep(place, key, settings)]

    const [before, after] = [itemOf(present?.settings, key), itemOf(settings, key)]
    if (type === 'alias') return [aliasStep(place, name, before, after)]
    if (type === 'rules') {
      return ruleSteps({...place, base: `${place.base}/rules`}, ['add rules', 'remove rules'], before, after)
    }

    if (type === 'ipset') {
      const members = memberSteps({...place, values: {...place.values, name}}, before, after)
      return [...listSteps(IP_SET, place, name, before, after), ...members]
    }

    const group = {base: `${SECURITY_GROUP.path}/{group}`, values: {group: name}}
    const rules = ruleSteps(group, ['add group rules', 'remove group rules'], before, after)
    return [...listSteps(SECURITY_GROUP, {base: '', values: {}}, name, before, after), ...rules]
  }

  return keys.flatMap((key) => stepsFor(key).map((step) => ({...step, key, owner})))
}

export function inPhases(steps: readonly FirewallStep[]): FirewallStep[] {
  const rank = ({owner, phase}: FirewallStep) =>
    PHASES.indexOf(phase) * 2 + ((owner === CLUSTER_FIREWALL) === CLUSTER_FIRST.has(phase) ? 0 : 1)
  return steps.toSorted((a, b) => rank(a) - rank(b))
}

/**
 * True if a request can block access to the nodes.
 * @param isOn whether the cluster's firewall is on at the time of the request
 */
export function stepCanLockOut({effect, entry, place}: FirewallStep, isOn: boolean): boolean {
  return effect !== undefined && canLockOut(entry, place, effect.action, effect.parameters, isOn)
}

function optionStep(place: Place, key: string, settings: Settings): ItemStep {
  const value = settings[key]
  const parameters = value === undefined ? {delete: key} : {[key]: value}
  // Only the firewall of a node is on by default.
  const isOn = value === undefined ? place.base === '/nodes/{node}/firewall' : isSwitchedOn(settings)
  const phase = key === 'enable' ? (`switch ${isOn ? 'on' : 'off'}` as const) : 'set options'
  const effect = {action: 'change', parameters} as const
  return {phase, entry: FIREWALL_OPTIONS, place, method: 'put', id: '', parameters, effect}
}

function aliasStep(place: Place, id: string, before: Item | undefined, after: Item | undefined): ItemStep {
  const parameters = rowFrom({cidr: after?.cidr, comment: after?.comment})
  const step = {entry: ALIAS, place, id, parameters}
  if (after === undefined) {
    return {...step, phase: 'remove aliases', method: 'delete', effect: {action: 'delete', parameters}}
  }

  if (before === undefined) return {...step, phase: 'add aliases', method: 'post'}

  const effect = before.cidr !== after.cidr && {effect: {action: 'change', parameters} as const}
  return {...step, phase: 'add aliases', method: 'put', ...effect}
}

/** Creates or deletes an IP set or a security group, or changes its comment. It is empty when it is deleted. */
function listSteps(entry: EntryKind, place: Place, id: string, before?: Item, after?: Item): ItemStep[] {
  if (after === undefined) return [{phase: 'remove sets', entry, place, method: 'delete', id, parameters: {}}]
  if (before !== undefined && before.comment === after.comment) return []

  // The API changes a comment by renaming the list to its own name.
  const parameters =
    before === undefined ? rowFrom({comment: after.comment}) : {rename: id, comment: after.comment ?? ''}
  return [{phase: 'add sets', entry, place, method: 'post', id, parameters}]
}

function memberSteps(place: Place, before: Item | undefined, after: Item | undefined): ItemStep[] {
  const present = new Map(before?.rows.map((member) => [memberAddress(member), member]))
  const wanted = new Map(after?.rows.map((member) => [memberAddress(member), member]))
  const stepOf = (method: FirewallStep['method'], id = '', parameters: Row = {}): ItemStep => {
    const phase = method === 'delete' ? 'remove members' : 'add sets'
    return {phase, entry: IP_SET_MEMBER, place, method, id, parameters, effect: {action: 'change', parameters}}
  }

  // Exceptions are added first and removed last, so that the set never matches more than before or afterwards.
  const exceptionsFirst = (members: Map<string, Row>) =>
    [...members].sort(([, a], [, b]) => Number(b['nomatch'] ?? 0) - Number(a['nomatch'] ?? 0))
  const additions = exceptionsFirst(wanted).flatMap(([address, {cidr, ...parameters}]) => {
    const member = present.get(address)
    if (member === undefined) return [stepOf('post', cidr, parameters)]

    const isEqual = member['comment'] === parameters['comment'] && member['nomatch'] === parameters['nomatch']
    return isEqual ? [] : [stepOf('put', member['cidr'], parameters)]
  })
  const removed = exceptionsFirst(present).filter(([address]) => !wanted.has(address))
  return [...additions, ...removed.reverse().map(([, {cidr}]) => stepOf('delete', cidr))]
}

function ruleSteps(
  place: Place,
  phases: [FirewallStep['phase'], FirewallStep['phase']],
  before?: Item,
  after?: Item,
): ItemStep[] {
  return ruleEdits(before?.rows ?? [], after?.rows ?? []).map(({effect, isRemoval, position, ...request}) => ({
    ...request,
    phase: isRemoval ? phases[1] : phases[0],
    entry: RULE,
    place,
    id: String(position),
    ...(effect !== undefined && {effect: {action: isRemoval ? 'delete' : 'create', parameters: effect}}),
  }))
}
