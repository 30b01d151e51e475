import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import type {EntryKind} from '../../../domain/entry/kind.js'
import type {Failure} from '../../../domain/failure.js'
import {readNodePriorities} from '../../../domain/placement/ha-rules.js'
import {isRecoveredByHa} from '../../../domain/placement/ha-stranding.js'
import {textWhere} from '../../../domain/resource/fields.js'
import type {Change} from '../../../domain/resource/resource.js'
import {splitList} from '../../../domain/resource/settings.js'
import {asFlag} from '../../../repositories/reply.js'
import type {ClusterReader} from '../../../repositories/resource/reader.js'
import {compareReleases} from '../../access/release.js'
import {HaStrandingService} from '../../placement/ha-stranding.js'
import type {Assessment, PlanContext, ResourceKind, ResourceStage} from '../kind.js'
import {combined, GUEST_DELETION, guestRow, named, plannedFor, refuse, refuseIfUsed, stillUses} from './checks.js'
import {ConfigResource, without} from './config-resource.js'

const comment = {api: 'comment', flag: 'Free-text comment.'} as const
const nodes = {api: 'nodes', type: 'list', flag: 'Preferred nodes with optional priorities, e.g. pve1:2.'} as const

/** Removes the priority 0 from node lists, as the server does. */
const normalize = {nodes: (text: string) => text.replaceAll(/:0+\b/g, '')}

const MAY_MOVE: Assessment = {warnings: ['HA may migrate guests to follow the change']}

const HA_GROUP: EntryKind = {
  noun: 'HA group',
  topic: 'ha rule',
  path: '/cluster/ha/groups',
  id: 'group',
  example: 'fast-nodes',
  fields: {
    nodes: {...nodes, isRequired: true},
    strict: {api: 'restricted', type: 'flag', flag: 'Run the guests only on the listed nodes.'},
    failback: {api: 'nofailback', type: 'inverse', flag: 'Move guests back when a preferred node returns.'},
    comment,
  },
}

const HA_RESOURCE: EntryKind = {
  noun: 'HA resource',
  topic: 'ha',
  path: '/cluster/ha/resources',
  id: 'sid',
  example: 'vm:100',
  fields: {
    state: {api: 'state', flag: 'State that HA keeps the guest in: started (default), stopped, disabled or ignored.'},
    group: {api: 'group', flag: 'HA group of the guest, before Proxmox VE 9.'},
    maxRestart: {api: 'max_restart', type: 'number', flag: 'Maximum number of restarts on the same node.'},
    maxRelocate: {api: 'max_relocate', type: 'number', flag: 'Maximum number of attempts on other nodes.'},
    failback: {api: 'failback', type: 'flag', flag: 'Move the guest back when a preferred node returns.'},
    comment,
  },
}

const HA_RULE: EntryKind = {
  noun: 'HA rule',
  topic: 'ha rule',
  path: '/cluster/ha/rules',
  id: 'rule',
  since: '9.0',
  example: 'keep-apart',
  fields: {
    type: {
      api: 'type',
      flag: 'node-affinity or resource-affinity.',
      isFixed: true,
      isRepeated: true,
      isRequired: true,
    },
    resources: {api: 'resources', type: 'list', flag: 'HA resources of the rule, e.g. vm:100.', isRequired: true},
    nodes,
    strict: {api: 'strict', type: 'flag', flag: 'Run the guests only on the listed nodes.'},
    affinity: {
      api: 'affinity',
      flag: 'positive keeps the guests together, and negative keeps them apart. In a node-affinity rule, negative means all nodes except the listed ones.',
    },
    enabled: {api: 'disable', type: 'inverse', flag: 'Enable the rule.'},
    comment,
  },
}

function assessGroup({action, id, keys}: Change, context: PlanContext) {
  if (action !== 'delete') return action === 'update' && keys.some((key) => key !== 'comment') ? MAY_MOVE : {}
  return context.reader.rows(HA_RESOURCE.path).map((rows) => {
    const members = rows.filter(({group}) => group === id).map(({sid}) => String(sid))
    const remaining = members.filter((sid) => stillUses(plannedFor(context, 'ha-resource', sid), 'group', id))
    return refuseIfUsed(remaining.map((sid) => `ha-resource ${sid}`))
  })
}

/** Proxmox VE 9 has replaced groups with rules, and fails to list them. */
class HaGroupResource extends ConfigResource {
  override assess(change: Change, context: PlanContext): ResultAsync<Assessment, Failure> {
    if (this.isSupported(context.reader)) return super.assess(change, context)
    return okAsync(refuse('Proxmox VE 9 has replaced HA groups with rules', 'Define an ha-rule instead'))
  }

  protected override isSupported({api}: ClusterReader): boolean {
    return compareReleases(api.release, '9.0') < 0
  }
}

const HA_GROUP_KIND = new HaGroupResource(HA_GROUP, {
  kind: 'ha-group',
  readOnly: ['type'],
  normalize,
  assess: assessGroup,
})

/** Warns if HA could strand the guest, given the groups, rules and replication jobs of the same plan. */
function assessDisks({id, settings}: Change, context: PlanContext): ResultAsync<Assessment, Failure> {
  const {changes, reader} = context
  const vmid = Number(id.slice(3))
  const written = changes.filter(({action}) => action !== 'delete')
  const jobs = written.filter((change) => change.kind === 'replication' && change.id.startsWith(`${vmid}-`))
  const replicaNodes = jobs.flatMap((job) => splitList(job.settings['target']))
  const plannedRules = written
    .filter(({kind}) => kind === 'ha-rule')
    .map((rule) => rule.settings)
    .filter(({disable, resources}) => disable !== '1' && splitList(resources).includes(id))
  return safeTry(async function* () {
    const group = String(settings['group'] ?? '')
    const groups = group === '' ? [] : await reader.rows(HA_GROUP.path).unwrapOr([])
    const ownGroup = {
      ...groups.find((row) => row['group'] === group),
      ...plannedFor(context, 'ha-group', group)?.settings,
    }
    const affinities = [...plannedRules, ownGroup]
      .filter((rule) => rule['nodes'] !== undefined)
      .map((rule) => ({
        name: id,
        vmids: new Set([vmid]),
        nodes: readNodePriorities(String(rule['nodes'])),
        strict: asFlag(rule['strict'] ?? rule['restricted']),
        isNegative: rule['affinity'] === 'negative',
      }))
    const warnings = yield* reader.pve.service(HaStrandingService).warnings(vmid, {affinities, replicaNodes})
    return ok({warnings})
  })
}

function assessResource(change: Change, context: PlanContext) {
  const {action, id, keys, settings} = change
  const {reader} = context
  if (action === 'delete') return {}

  const [prefix, vmid = ''] = id.split(':')
  const state = action === 'create' || keys.includes('state') ? (settings['state'] ?? 'started') : undefined
  const hasRules = compareReleases(reader.api.release, '9.0') >= 0
  const mayStrand =
    (state !== undefined || keys.includes('group')) && isRecoveredByHa(String(settings['state'] ?? 'started'))
  return guestRow(reader, vmid)
    .orElse(() => okAsync(undefined))
    .map((guest) => {
      const expected = guest?.['type'] === 'lxc' ? 'ct' : 'vm'
      // Warn whatever the guest's listed status is, because that status can be a few seconds old.
      return combined([
        (state === 'started' || state === 'enabled') && {warnings: ['HA starts the guest if it is not running']},
        (state === 'stopped' || state === 'disabled') && {warnings: ['HA shuts the guest down if it is running']},
        action === 'update' && keys.includes('group') && MAY_MOVE,
        guest !== undefined && prefix !== expected && refuse('has the wrong guest type', `Name it ${expected}:${vmid}`),
        hasRules &&
          keys.includes('group') &&
          refuse('Proxmox VE 9 has replaced HA groups with rules', 'Define an ha-rule instead', 'group'),
      ])
    })
    .andThen((assessment) =>
      mayStrand ? assessDisks(change, context).map((disks) => combined([assessment, disks])) : ok(assessment),
    )
}

export const HA_RESOURCE_KIND = new ConfigResource(HA_RESOURCE, {
  kind: 'ha-resource',
  fields: {
    name: {
      schema: textWhere((text) => /^(vm|ct):[1-9]\d*$/.test(text), 'write vm:VMID or ct:VMID'),
      description: 'The guest, as vm:VMID or ct:VMID.',
    },
  },
  readOnly: ['type', 'errors'],
  normalize: {state: (state) => (state === 'enabled' ? 'started' : state)},
  touchedAlso: GUEST_DELETION,
  references: (id, settings) => [{kind: 'guest', id: id.slice(3)}, ...named('ha-group', settings, 'group')],
  assess: assessResource,
})

/** Older servers refuse `affinity` in a node affinity rule, but an export of a newer one has it. */
function withoutDefaultAffinity(change: Change): Change {
  const {affinity, type} = change.settings
  const isDefault = change.action === 'create' && type === 'node-affinity' && affinity === 'positive'
  return isDefault ? without(change, 'affinity') : change
}

const HA_RULE_KIND = new ConfigResource(HA_RULE, {
  kind: 'ha-rule',
  readOnly: ['order', 'errors'],
  defaults: {affinity: 'positive'},
  normalize,
  touchedAlso: [...GUEST_DELETION, 'DELETE /cluster/ha/resources/{sid}'],
  references: (_id, settings) => [
    ...named('ha-resource', settings, 'resources'),
    ...splitList(settings['nodes']).map((node) => ({kind: 'node', id: node.replace(/:.*/, ''), key: 'nodes'})),
  ],
  // The server ignores `disable=0`: only deleting the key enables a rule.
  toSend: (change) => withoutDefaultAffinity(change.settings['disable'] === '0' ? without(change, 'disable') : change),
  assess: ({action, keys}) => (action !== 'delete' && keys.some((key) => key !== 'comment') ? MAY_MOVE : {}),
})

export const HA_KINDS: readonly ResourceKind[] = [HA_GROUP_KIND, HA_RESOURCE_KIND]

/**
 * The server refuses a rule that contradicts another one, so old rules are changed or deleted before new ones are
 * created.
 */
export const HA_RULE_STAGE: ResourceStage = {
  kinds: [HA_RULE_KIND],
  run: (changes, _context, write) =>
    safeTry(async function* () {
      for (const action of ['delete', 'update', 'create']) {
        for (const change of changes.filter((planned) => planned.action === action)) yield* write(change)
      }

      return ok(undefined)
    }),
}
