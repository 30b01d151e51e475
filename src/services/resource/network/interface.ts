import {ok, okAsync, ResultAsync, safeTry} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {dictionary} from '../../../domain/dictionary.js'
import type {Parameters, Place, Values} from '../../../domain/entry/kind.js'
import {INTERFACE} from '../../../domain/entry/network.js'
import type {Failure} from '../../../domain/failure.js'
import {FLAG, listType, settingField} from '../../../domain/resource/fields.js'
import {MASK} from '../../../domain/resource/masks.js'
import {
  impliedByName,
  interfaceName,
  interfaceSteps,
  PORT_KEYS,
} from '../../../domain/resource/network/interface-order.js'
import {DERIVED_KEYS, interfaceObjections, nodeOf} from '../../../domain/resource/network/interface-rules.js'
import {stagedLines} from '../../../domain/resource/network/interfaces-diff.js'
import {keyOf, type Change, type Desired, type Resource} from '../../../domain/resource/resource.js'
import {splitList, type Settings, type Value} from '../../../domain/resource/settings.js'
import type {EntryRequest} from '../../../repositories/entry.js'
import {PendingRepository} from '../../../repositories/pending.js'
import type {ClusterReader} from '../../../repositories/resource/reader.js'
import {EntryResource, matchPath} from '../entry-resource.js'
import type {Assessment, Comparer, PlanContext, ResourceKind, ResourceStage} from '../kind.js'
import {assessReload, unfinishedIn, type Area, type StagedItem} from './area.js'
import {isMember, listNodes, missingNode} from './node.js'
import {stageOf} from './stage.js'

const KIND = 'interface'
const UPDATE = 'PUT /nodes/{node}/network/{iface}'

/** Values that the server adds. They are left out of files, because most of them cannot be sent. */
const IMPLICIT = dictionary({bridge_stp: 'off', bridge_fd: '0', bridge_vids: '2-4094', bond_miimon: '100'})

/** The interfaces in these lists get `autostart` whenever the server writes the file. */
const MEMBER_KEYS = ['slaves', 'ovs_bonds', 'ovs_ports']

/** Without these privileges, the list of interfaces silently omits bridges. */
const AUDIT = {
  path: '/sdn/zones/localnetwork',
  privileges: ['SDN.Audit', 'SDN.Use'],
  pathOf: (name: string) => `/sdn/zones/localnetwork/${name.replace(/:\d+$/, '')}`,
}

/** A network interface of a node. Reads show the staged values. */
class InterfaceResource extends EntryResource {
  readonly pendingUntil = 'reload'
  override readonly fields: ResourceKind['fields'] = {
    ...(this as EntryResource).fields,
    autostart: settingField('autostart', FLAG, 'Bring up the interface when the node boots or reloads its network.'),
    ports: settingField('bridge_ports', listType(' '), 'Interfaces to attach to the bridge.'),
    members: settingField('slaves', listType(' '), 'Interfaces to combine into the bond.'),
  }

  constructor() {
    // Unlike `network create`, do not add `autostart` unless the file sets it.
    super(
      {...INTERFACE, constant: {}},
      {
        kind: KIND,
        audit: AUDIT,
        readOnly: DERIVED_KEYS,
        defaults: {...IMPLICIT, autostart: '0', bridge_vlan_aware: '0', bond_mode: 'balance-rr'},
        owner: {key: 'node', description: 'Node that has the interface.', list: listNodes},
      },
    )
  }

  override read(reader: ClusterReader, id: string): ResultAsync<Resource | undefined, Failure> {
    return super.read(reader, id).andThen((resource) => {
      if (resource === undefined) return ok(undefined)
      return stagedOn(reader, nodeOf(id)).map((items) => {
        const own = items.filter(({resources}) => resources.includes(keyOf(resource)))
        const keys = [...new Set(own.flatMap((item) => item.keys))]
        // The method changes with the address, so list it only if nothing else has changed.
        const named = keys.filter((key) => key !== 'method' && IMPLICIT[key] === undefined)
        return {...resource, pending: named.length > 0 ? named : keys}
      })
    })
  }

  override comparer(reader: ClusterReader): ResultAsync<Comparer, Failure> {
    return super.comparer(reader).map((canonical): Comparer => (key, value) => {
      // A physical interface becomes an OVSPort when an Open vSwitch bridge names it.
      if (key === 'type' && value === 'OVSPort') return 'eth'
      if (key === 'comments') {
        return String(value ?? '')
          .replaceAll(/[^\S\n]+$/gm, '')
          .trim()
      }

      if (key === 'bridge_vids') return splitList(value ?? IMPLICIT[key]).join(' ')
      return canonical(key, value === undefined ? undefined : normalizeValue(key, value))
    })
  }

  override assess(change: Change, context: PlanContext): ResultAsync<Assessment, Failure> {
    const node = nodeOf(change.id)
    const assessEntry = () => super.assess(change, context)
    return safeTry(async function* () {
      const exists = yield* isMember(context.reader, node)
      if (!exists) return missingNode(context.reader, node)

      const assessment = change.action === 'finish' ? {} : yield* assessEntry()
      return assessInterface(change, assessment, context)
    })
  }

  unfinished(desired: Desired, _present: Resource | undefined, context: PlanContext) {
    return unfinishedIn(nodeArea(nodeOf(desired.id)), desired, context)
  }

  /** A reload changes no setting. A revert is not recorded, because its undo would put discarded changes into effect. */
  override touchedBy(request: EntryRequest): 'all' | readonly string[] {
    const isWhole = request.method !== 'post' && matchPath(INTERFACE.path, request.path) !== undefined
    return isWhole ? [] : super.touchedBy(request)
  }

  protected override rows(reader: ClusterReader, place: Place): ResultAsync<Values[], Failure> {
    return isMember(reader, String(place.values['node'])).andThen(() => super.rows(reader, place))
  }

  protected override settingsOf(row: Values, reader: ClusterReader): Settings {
    const isImplicit = (key: string, value: Value) =>
      key.startsWith('method') ? value === 'static' || value === 'manual' : IMPLICIT[key] === value
    const entries = Object.entries(super.settingsOf(row, reader)).filter(([key, value]) => !isImplicit(key, value))
    return dictionary(Object.fromEntries(entries.map(([key, value]) => [key, normalizeValue(key, value)])))
  }

  protected override requestFor(change: Change, reader: ClusterReader, secrets: Parameters) {
    const entries = Object.entries(change.settings).map(([key, value]) => [key, normalizeValue(key, value)])
    const settings = dictionary(Object.fromEntries(entries) as Settings)
    return super.requestFor({...change, settings}, reader, secrets)
  }
}

const INTERFACE_KIND: ResourceKind = new InterfaceResource()

export const INTERFACE_STAGE: ResourceStage = stageOf([INTERFACE_KIND], (id) => nodeArea(nodeOf(id)))

/** The interfaces of one node. */
export function nodeArea(node: string): Area {
  return {
    pending: 'network',
    node,
    kinds: [INTERFACE_KIND],
    staged: (reader) => stagedOn(reader, node),
    resources: (reader) =>
      reader
        .rows(`/nodes/${node}/network`)
        .andThen((rows) =>
          ResultAsync.combine(rows.map(({iface}) => INTERFACE_KIND.read(reader, `${node}/${String(iface)}`))),
        )
        .map(compact),
    alsoApplied: () => okAsync([]),
    steps: interfaceSteps,
    // The server also keeps Open vSwitch bridges and their ports consistent with each other.
    sideEffects: ({present, settings}) =>
      [...MEMBER_KEYS, 'ovs_bridge']
        .flatMap((key) => [...splitList(settings[key]), ...splitList(present?.settings[key])])
        .map((name) => ({kind: KIND, id: `${node}/${name}`})),
    rewritten(resources) {
      const members = resources.flatMap(({settings}) => MEMBER_KEYS.flatMap((key) => splitList(settings[key])))
      return resources
        .filter(({id}) => members.includes(interfaceName(id)))
        .map((member) => ({...member, settings: {...member.settings, autostart: '1'}}))
    },
    stored: (id, settings) => ({...settings, ...impliedByName(interfaceName(id))}),
  }
}

/**
 * Normalizes a value. The server sorts the ports and only splits them at spaces. It returns `ovs_options` in the random
 * order of a Perl hash.
 */
function normalizeValue(key: string, value: Value): Value {
  if (Array.isArray(value) && key.startsWith('options')) return value.map(hideInRawLine)

  const words = String(value).trim().split(/\s+/)
  if (key === 'ovs_options' && words.every((word) => word.includes('='))) return words.sort().join(' ')
  return PORT_KEYS.includes(key) ? [...new Set(splitList(value))].sort().join(' ') : value
}

/** Masks Wi-Fi passwords in raw lines. The API cannot write these lines, so the passwords never need to be restored. */
function hideInRawLine(line: string): string {
  return line.replace(/^((?:wpa|wireless)[\w-]*(?:psk|pass|key\d?\s)\w*\s*)(?<=\s).+/, `$1${MASK}`)
}

const stagedByNode = () => new Map<string, ResultAsync<StagedItem[], Failure>>()

function stagedOn(reader: ClusterReader, node: string): ResultAsync<StagedItem[], Failure> {
  const known = reader.once(stagedByNode)
  const staged =
    known.get(node) ??
    ResultAsync.combine([
      reader.pve.repository(PendingRepository).diff(node),
      reader.rows(`/nodes/${node}/network`),
    ]).map(([diff, rows]) =>
      stagedLines(diff, rows).map(({interfaces, key, text}) => ({
        text,
        resources: interfaces.map((name) => keyOf({kind: KIND, id: `${node}/${name}`})),
        keys: [key],
      })),
    )
  known.set(node, staged)
  return staged
}

function assessInterface(change: Change, general: Assessment, context: PlanContext): ResultAsync<Assessment, Failure> {
  const {changes, reader} = context
  const {action, id, keys, present, settings} = change
  const area = nodeArea(nodeOf(id))
  return safeTry(async function* () {
    const final = new Map((yield* area.resources(reader)).map((found) => [interfaceName(found.id), found.settings]))
    for (const planned of changes.filter((other) => other.kind === KIND && nodeOf(other.id) === area.node)) {
      if (planned.desired.isAbsent) final.delete(interfaceName(planned.id))
      else final.set(interfaceName(planned.id), planned.settings)
    }

    const parameters = reader.api.parameters(UPDATE)
    const isWritable = (key: string) => parameters.get(key) !== undefined
    const own = action === 'finish' ? [] : interfaceObjections(change, final, isWritable)
    const others = (general.refusals ?? []).filter(({key}) => !own.some((objection) => objection.key === key))
    const removed = Object.keys(present?.settings ?? {}).filter((key) => action === 'delete' || keys.includes(key))
    const lost = removed.filter((key) => !isWritable(key))
    const staysDown = action === 'create' && settings['autostart'] !== '1' && settings['ovs_bridge'] === undefined
    const reload = yield* assessReload(area, change, context)
    return ok({
      ...reload,
      refusals: [...own, ...others],
      warnings: [
        ...(general.warnings ?? []),
        ...(staysDown ? ['stays down without autostart: true'] : []),
        ...(reload.warnings ?? []),
      ],
      irreversible: lost.map((key) => `options.${key} cannot be restored through the API`),
    })
  })
}
