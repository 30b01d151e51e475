/** Builds an autopilot whose cluster, hosts and backups are described by plain data, for tests of the disaster forecast. */

import {ok, okAsync} from 'neverthrow'
import type {Survivor} from '../../../src/autopilot/backup/catalog/survival.js'
import type {Program} from '../../../src/autopilot/core/programs/program.js'
import type {AutopilotSettings, ServiceSettings} from '../../../src/autopilot/core/settings/settings.js'
import {targetsOf} from '../../../src/autopilot/core/settings/target.js'
import type {Receipt} from '../../../src/autopilot/core/state/catalog-records.js'
import type {Database} from '../../../src/autopilot/core/state/database.js'
import {NO_CLUSTER} from '../../../src/autopilot/restore/survival/cluster-map.js'
import {Survival} from '../../../src/autopilot/restore/survival/survival.js'
import type {AuditedJob, AuditFacts, GuestConfig, InspectedBackup, NodeView} from '../../../src/domain/audit/facts.js'
import {parseIgnoreRule} from '../../../src/domain/audit/ignore.js'
import {fail} from '../../../src/domain/failure.js'
import type {Guest} from '../../../src/domain/guest.js'
import type {StorageDefinition, StorageOptions} from '../../../src/domain/storage/definition.js'
import {GuestRepository} from '../../../src/repositories/guest/guests.js'
import {BackupAuditService} from '../../../src/services/audit/audit.js'
import {StubPve} from '../proxmox/stub-pve.js'
import {expectOk} from '../result.js'
import {FakeClock} from '../time/fake-clock.js'
import {DEFAULTS} from './autopilot-settings.js'
import {StubAutopilot} from './stub-autopilot.js'

const HOUR_MS = 3_600_000
const NOW = new FakeClock().now()

interface GuestBackup extends Partial<InspectedBackup> {
  readonly storage: string
  readonly ageHours?: number
  readonly hasFailedTest?: boolean
}

export interface HomeGuest {
  readonly name: string
  readonly node?: string
  /** A container if it has `rootfs`. Absent if it cannot be read. */
  readonly config?: GuestConfig
  readonly controllers?: readonly string[]
  readonly mappedFolders?: ReadonlyMap<string, string>
  readonly address?: string
  /** Newest first. By default, each has the current settings. */
  readonly backups?: readonly GuestBackup[]
  /** `false` for a guest that the config file does not list. */
  readonly service?: Partial<ServiceSettings> | false
}

export interface Home {
  readonly nodes?: readonly string[]
  readonly storages?: readonly StorageDefinition[]
  readonly guests?: readonly HomeGuest[]
  readonly jobs?: readonly Partial<AuditedJob>[]
  readonly folders?: readonly (Partial<ServiceSettings> & {readonly name: string})[]
  /** The backups of folders and the copies, by target, such as `photos@cloud`. */
  readonly stored?: Readonly<Record<string, Partial<Receipt> & {readonly ageHours?: number}>>
  readonly settings?: Partial<AutopilotSettings>
  readonly ignore?: readonly string[]
  /** The mount table of each SSH host. `false` if the host is down. */
  readonly mounts?: Readonly<Record<string, string | false>>
  readonly dns?: Readonly<Record<string, string>>
  /** What SSH tells about each node. Without it, SSH fails. */
  readonly view?: Partial<NodeView>
}

export function storageOf(storage: string, type: string, options: StorageOptions): StorageDefinition {
  const shared = !['dir', 'lvmthin', 'zfspool'].includes(type)
  return {storage, type, options, shared, enabled: true, content: ['backup', 'images']}
}

/** A default installation, with a second pool. */
export const NODE_STORAGES = [
  storageOf('local', 'dir', {path: '/var/lib/vz'}),
  storageOf('local-lvm', 'lvmthin', {vgname: 'pve', thinpool: 'data'}),
  storageOf('tank', 'zfspool', {pool: 'tank'}),
]

export function archiveName(guestIndex: number, backupIndex: number): string {
  return `vzdump-qemu-${100 + guestIndex}-2026_01_01-00_00_0${backupIndex}.vma.zst`
}

function factsOf({guests = [], jobs = [], nodes = ['pve1'], storages = NODE_STORAGES, view}: Home): AuditFacts {
  const audited = guests.map(
    ({backups = [], config, controllers = [], mappedFolders = new Map(), name, node = 'pve1'}, index) => {
      const type = config?.['rootfs'] === undefined ? 'qemu' : 'lxc'
      const guest: Guest = {vmid: 100 + index, name, type, node, status: 'running', template: false, tags: []}
      const listed = backups.map(({ageHours = 1, ...backup}, at): InspectedBackup => ({
        volume: `${backup.storage}:backup/${archiveName(index, at)}`,
        vmid: guest.vmid,
        type,
        node,
        time: new Date(NOW - ageHours * HOUR_MS).toISOString(),
        sizeBytes: 1e9,
        protected: false,
        shared: true,
        saved: config ?? {},
        ...backup,
      }))
      return {guest, ...(config && {config}), controllers, mappedFolders, backups: listed, foreign: []}
    },
  )
  const job = {id: 'job', enabled: true, schedule: '02:00', all: true, exclude: [], mode: 'snapshot', options: {}}
  return {
    ...NO_CLUSTER,
    nowMs: NOW,
    nodes: new Map(nodes.map((node) => [node, {isOnline: true}])),
    storages,
    jobs: jobs.map((changes) => ({...job, ...changes}) as AuditedJob),
    ...(view && {
      nodeViews: new Map(nodes.map((node) => [node, {folders: new Map(), neighbours: new Map(), ...view}])),
    }),
    audited,
    guests: audited.map(({guest}) => guest),
    backups: audited.flatMap(({backups}) => backups),
    reportedAddresses: new Map(guests.map(({address}, index) => [100 + index, address === undefined ? [] : [address]])),
  }
}

function servicesOf({folders = [], guests = []}: Home): ServiceSettings[] {
  const common = {backup: true, paths: [], exclude: []}
  const listed = guests.filter(({service}) => service !== false)
  return [
    ...listed.map(({config, name, service}) => ({
      ...common,
      name,
      type: config?.['rootfs'] ? 'lxc' : 'vm',
      ...service,
    })),
    ...folders.map((folder) => ({...common, type: 'generic', ...folder})),
  ]
}

/** Its destinations have no other storages. */
class EmptyDrivers {
  destination = () => okAsync({})
}

/** Records an intact backup that was just seen. */
function store(autopilot: StubAutopilot, name: string, receipt: Receipt): void {
  const {catalog, settings} = autopilot
  const target = settings.services
    .flatMap((service) => targetsOf(settings, service))
    .find((candidate) => candidate.name === name)
  if (!target?.service.backup) return

  catalog.recordScan(target, {address: name, replicas: []})
  catalog.save(target, {receipt, observations: [{kind: 'read', at: NOW, sizeBytes: receipt.sizeBytes}]})
}

/** Replaces the backups in `database` with those of the home. */
export function autopilotOf(home: Home, database: Database): StubAutopilot {
  const facts = factsOf(home)
  const failed = facts.backups.filter((backup) => (backup as GuestBackup).hasFailedTest)
  const tests = failed.map(({volume}) => ({result: 'failed', reason: 'it did not boot', backup: {volume}, steps: []}))
  async function run({host}: Program) {
    const mounts = home.mounts?.[host!.destination] ?? ''
    return mounts === false ? fail('unreachable', 'no route to host') : ok(`${mounts}\0\0`)
  }

  database.run('delete from replicas')
  const autopilot = new StubAutopilot({
    settings: {...DEFAULTS, services: servicesOf(home), ...home.settings},
    database,
    drivers: EmptyDrivers,
    programs: {run},
    testRecord: {list: () => tests},
    connect: async () =>
      ok(
        new StubPve()
          .with(BackupAuditService, {collect: () => okAsync(facts)})
          .with(GuestRepository, {config: () => okAsync({})}),
      ),
    auditIgnore: async () => (home.ignore ?? []).map((text) => expectOk(parseIgnoreRule(text))),
    addressesOf: async (name: string) => (home.dns?.[name] === undefined ? [] : [home.dns[name]]),
  })
  for (const {backups, guest} of facts.audited) {
    for (const {time, volume} of backups) {
      store(autopilot, guest.name!, {id: volume, run: volume, time: Date.parse(time), sizeBytes: 1})
    }
  }

  for (const [name, {ageHours = 1, ...receipt}] of Object.entries(home.stored ?? {})) {
    store(autopilot, name, {id: name, run: name, time: NOW - ageHours * HOUR_MS, sizeBytes: 1, ...receipt})
  }

  return autopilot
}

export async function forecast(autopilot: StubAutopilot, lost: string): Promise<readonly Survivor[]> {
  return expectOk(await new Survival(autopilot).after(lost))
}
