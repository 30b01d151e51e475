import {err, ok, okAsync, ResultAsync} from 'neverthrow'
import {dictionary} from '../../../domain/dictionary.js'
import {fillPath, type EntryKind, type Parameters, type Place, type Values} from '../../../domain/entry/kind.js'
import {SUBNET, VNET, ZONE} from '../../../domain/entry/network.js'
import {failure, type Failure} from '../../../domain/failure.js'
import {keyOf, type Change, type Desired, type Resource} from '../../../domain/resource/resource.js'
import type {Settings} from '../../../domain/resource/settings.js'
import type {ClusterReader} from '../../../repositories/resource/reader.js'
import {EntryResource, type EntryResourceOptions} from '../entry-resource.js'
import type {Assessment, PlanContext, Reference, Refusal, ResourceKind, ResourceStage} from '../kind.js'
import {readAll} from '../read.js'
import {assessReload, unfinishedIn, type Area, type StagedItem} from './area.js'
import {nodeArea} from './interface.js'
import {CONTROLLER, DNS_PLUGIN, FABRIC, FABRIC_NODE, IPAM} from './sdn-entries.js'
import {stageOf} from './stage.js'

const PRIVILEGES = ['SDN.Audit', 'SDN.Allocate']
const audit = (folder: string) => ({path: `/sdn/${folder}`, privileges: PRIVILEGES})

/** The kinds that settings refer to. */
const REFERENCES = dictionary({
  zone: 'sdn-zone',
  vnet: 'sdn-vnet',
  controller: 'sdn-controller',
  fabric: 'sdn-fabric',
  ipam: 'sdn-ipam',
  dns: 'sdn-dns',
  reversedns: 'sdn-dns',
})

/** An object of the SDN. */
class SdnEntry extends EntryResource {
  protected override isBuiltIn(row: Values): boolean {
    return this.entry === IPAM && row['ipam'] === 'pve'
  }

  /** Before 8.1, the SDN is a separate package, without which its paths do not exist. */
  protected override rows(reader: ClusterReader, place: Place): ResultAsync<Values[], Failure> {
    return super.rows(reader, place).orElse((cause) => (cause.kind === 'not-supported' ? ok([]) : err(cause)))
  }

  /** Older releases replace the whole object with the parameters of an update, so unchanged settings are sent too. */
  protected override requestFor(change: Change, reader: ClusterReader, secrets: Parameters) {
    const accepted = reader.api.parameters(`PUT ${this.entry.path}/{id}`)
    const unchanged = Object.keys(change.settings).filter((key) => accepted.get(key) !== undefined)
    return super.requestFor({...change, keys: [...change.keys, ...unchanged]}, reader, secrets)
  }
}

/** An object of the SDN whose changes are staged. Reads show the staged values. */
class StagedSdnEntry extends SdnEntry {
  readonly pendingUntil = 'reload'

  constructor(entry: EntryKind, options: EntryResourceOptions) {
    super(entry, {...options, defaults: {snat: '0', vlanaware: '0', 'isolate-ports': '0'}})
  }

  override read(reader: ClusterReader, id: string): ResultAsync<Resource | undefined, Failure> {
    return super.read(reader, id).andThen((resource) => {
      if (resource === undefined) return ok(undefined)
      return this.stagedIn(reader, id.slice(0, id.length - this.split(id).name.length)).map((items) => ({
        ...resource,
        pending: items.find(({resources}) => resources.includes(keyOf(resource)))?.keys ?? [],
      }))
    })
  }

  override assess(change: Change, context: PlanContext): ResultAsync<Assessment, Failure> {
    const general = change.action === 'finish' ? okAsync<Assessment, Failure>({}) : super.assess(change, context)
    return ResultAsync.combine([general, undescribedUsers(change, context), assessReload(SDN, change, context)]).map(
      ([own, users, reload]) => ({
        ...reload,
        refusals: [...(own.refusals ?? []), ...users],
        warnings: [...(own.warnings ?? []), ...(reload.warnings ?? [])],
      }),
    )
  }

  references(id: string, settings: Settings): Reference[] {
    const named = Object.entries({...this.split(id).place.values, ...settings})
    const references: Reference[] = []
    for (const [key, value] of named) {
      const kind = REFERENCES[key]
      if (kind !== undefined) references.push({kind, id: String(value), key})
    }

    return references
  }

  unfinished(desired: Desired, _present: Resource | undefined, context: PlanContext) {
    return unfinishedIn(SDN, desired, context)
  }

  staged(reader: ClusterReader): ResultAsync<StagedItem[], Failure> {
    if (!this.isSupported(reader)) return okAsync([])

    const prefixes = this.options.owner?.list(reader).map(({ids}) => ids.map((id) => `${id}/`)) ?? okAsync([''])
    return prefixes
      .andThen((all) => ResultAsync.combine(all.map((prefix) => this.stagedIn(reader, prefix))))
      .map((items) => items.flat())
  }

  /** @param prefix the ID of the owner with a slash, or nothing */
  private stagedIn(reader: ClusterReader, prefix: string): ResultAsync<StagedItem[], Failure> {
    const {alias, id, path} = this.entry
    return reader.rows(fillPath(path, this.split(prefix).place.values), {pending: '1'}).map((rows) =>
      rows
        .filter(({state}) => state !== undefined)
        .map((row) => {
          const pending = (row['pending'] ?? {}) as Values
          const resource = keyOf({kind: this.kind, id: prefix + String(row[alias ?? id] ?? pending[id])})
          const keys = Object.keys(pending).sort()
          // A new object may have no setting besides its type.
          return {
            text: `${String(row['state'])} ${resource}`,
            resources: [resource],
            keys: keys.length > 0 ? keys : ['type'],
          }
        }),
    )
  }
}

const FABRIC_KIND = new StagedSdnEntry(FABRIC, {kind: 'sdn-fabric', audit: audit('fabrics')})
const VNET_KIND = new StagedSdnEntry(VNET, {kind: 'sdn-vnet', audit: audit('zones'), readOnly: ['type']})

/** The staged SDN kinds, in creation order. */
const STAGED_KINDS = [
  FABRIC_KIND,
  new StagedSdnEntry(FABRIC_NODE, {
    kind: 'sdn-fabric-node',
    readOnly: ['fabric_id'],
    owner: {key: 'fabric', description: 'Fabric that the node is part of.', list: (reader) => FABRIC_KIND.list(reader)},
  }),
  new StagedSdnEntry(CONTROLLER, {kind: 'sdn-controller', audit: audit('controllers')}),
  new StagedSdnEntry(ZONE, {kind: 'sdn-zone', audit: audit('zones')}),
  VNET_KIND,
  new StagedSdnEntry(SUBNET, {
    kind: 'sdn-subnet',
    readOnly: ['id', 'mask', 'network', 'vnet', 'zone'],
    owner: {key: 'vnet', description: 'VNet that the subnet belongs to.', list: (reader) => VNET_KIND.list(reader)},
  }),
]

const SDN: Area = {
  pending: 'sdn',
  node: '',
  kinds: STAGED_KINDS,
  // Require the privilege, because the lists would otherwise hide changes that other users have staged.
  staged: (reader) =>
    reader
      .requireAudit('/sdn', PRIVILEGES, true)
      .andThen(() => ResultAsync.combine(STAGED_KINDS.map((kind) => kind.staged(reader))))
      .map((items) => items.flat()),
  resources: (reader) => reader.once(readSdn),
  // Applying the SDN reloads the network of every node that is online.
  alsoApplied: (reader) =>
    reader
      .rows('/nodes')
      .map((rows) => rows.filter(({status}) => status !== 'offline').map(({node}) => nodeArea(String(node)))),
  // A new VNet or subnet can take over the tag or the address of a deleted one.
  steps(changes) {
    const isEarly = ({action, kind}: Change) => action === 'delete' && (kind === 'sdn-subnet' || kind === 'sdn-vnet')
    return [...changes.filter(isEarly), ...changes.filter((change) => !isEarly(change))].map((change) => ({change}))
  },
}

/** Changes of plugins take effect at once. */
export const SDN_PLUGIN_KINDS: readonly ResourceKind[] = [
  new SdnEntry(IPAM, {kind: 'sdn-ipam', audit: audit('ipams')}),
  new SdnEntry(DNS_PLUGIN, {kind: 'sdn-dns', folder: 'sdn-dns', audit: audit('dns')}),
]

export const SDN_STAGE: ResourceStage = stageOf(STAGED_KINDS, () => SDN)

function readSdn(reader: ClusterReader): ResultAsync<readonly Resource[], Failure> {
  return ResultAsync.fromSafePromise(readAll(reader, STAGED_KINDS)).andThen(({resources, unreadable: [gap]}) =>
    gap === undefined ? ok(resources) : err(gap.failure),
  )
}

/** Finds SDN objects that use a deleted object but are not in any file. The engine already checks those that are. */
function undescribedUsers(change: Change, {described = [], reader}: PlanContext): ResultAsync<Refusal[], Failure> {
  if (change.action !== 'delete') return okAsync([])

  const known = new Set(described.map(keyOf))
  const isUser = ({id, kind, settings}: Resource) =>
    STAGED_KINDS.some(
      (staged) => staged.kind === kind && staged.references(id, settings).map(keyOf).includes(keyOf(change)),
    )
  return SDN.resources(reader).map((resources) =>
    resources
      .filter((resource) => isUser(resource) && !known.has(keyOf(resource)))
      .map((user) => ({
        failure: failure('refused', `is used by ${keyOf(user)}`, {hint: 'Change or delete that resource too'}),
      })),
  )
}
