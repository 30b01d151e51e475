import {ok, okAsync, ResultAsync, safeTry} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {REPLICATION} from '../../../domain/entry/cluster.js'
import type {EntryKind} from '../../../domain/entry/kind.js'
import type {Failure} from '../../../domain/failure.js'
import {NEW_JOB_DEFAULTS} from '../../../domain/job/job.js'
import {entryFields, isOn, itemsOf, type Field} from '../../../domain/resource/fields.js'
import type {Mistake} from '../../../domain/resource/format.js'
import type {Change, Desired, Document, Resource} from '../../../domain/resource/resource.js'
import {applyPatch, splitList, type Patch, type Settings} from '../../../domain/resource/settings.js'
import {prose, runOn} from '../../../domain/text/advice.js'
import {jobFrom} from '../../../repositories/cluster/jobs.js'
import type {ClusterReader} from '../../../repositories/resource/reader.js'
import {Visibility} from '../../access/visibility.js'
import {jobWarnings} from '../../job/warnings.js'
import {Inventory} from '../../lookup/inventory.js'
import {BackupLosses} from '../../storage/backup-losses.js'
import type {Assessment, PlanContext, ResourceKind} from '../kind.js'
import {combined, GUEST_DELETION, guestRow, isGuest, loginOf, named, pruningChanges, refuse} from './checks.js'
import {ConfigResource} from './config-resource.js'

const BACKUP_JOB: EntryKind = {
  noun: 'backup job',
  idDescription: 'ID of the backup job.',
  topic: 'job',
  path: '/cluster/backup',
  id: 'id',
  example: 'nightly',
  fields: {
    schedule: {api: 'schedule', flag: 'When the job runs, e.g. sat 02:00.', isRequired: true},
    enabled: {api: 'enabled', type: 'flag', reset: '1', flag: 'Enable the backup job.'},
    storage: {api: 'storage', flag: 'Storage to write the backups to.'},
    vmids: {api: 'vmid', type: 'list', flag: 'Back up the guests with these VMIDs.'},
    all: {api: 'all', type: 'flag', flag: 'Back up all guests, including guests created later.'},
    pool: {api: 'pool', flag: 'Back up all guests in this resource pool.'},
    exclude: {api: 'exclude', type: 'list', flag: 'VMIDs that "all" leaves out.'},
    node: {api: 'node', flag: 'Back up only the guests on this node.'},
    mode: {api: 'mode', flag: 'Backup mode: snapshot, suspend or stop.'},
    compress: {api: 'compress', flag: 'Compression algorithm: zstd, gzip, lzo, or 0 for none.'},
    keep: {api: 'prune-backups', flag: 'Retention policy, e.g. keep-last=3,keep-daily=7.'},
    notes: {api: 'notes-template', flag: 'Notes to save with each backup, e.g. {{guestname}}.'},
    protected: {api: 'protected', type: 'flag', flag: 'Protect the backups from pruning and deletion.'},
    repeatMissed: {api: 'repeat-missed', type: 'flag', flag: 'Run a missed backup as soon as possible.'},
    mailto: {api: 'mailto', type: 'list', flag: 'Addresses or users to send emails to.'},
    mailNotification: {api: 'mailnotification', flag: 'When to send an email: always or failure.'},
    notificationMode: {api: 'notification-mode', flag: 'auto, legacy-sendmail, notification-system or none.'},
    comment: {api: 'comment', flag: 'Description of the backup job.'},
  },
  loss: 'Its guests are no longer backed up by this job. Existing backups are kept.',
}

/**
 * A job selects its guests in only one way. The server removes the other selections, so the plan must show their
 * removal too.
 */
function selection(name: string, replaced: (present: Settings) => Patch): Field {
  const field = entryFields(BACKUP_JOB)[name] as Field
  return {
    ...field,
    toApi(value, present, document) {
      const patch = field.toApi?.(value, present, document) ?? {}
      const selects = name === 'all' ? isOn(value) : itemsOf(value).join('') !== ''
      return selects ? {...replaced(present), ...patch} : patch
    },
  }
}

/** Only root@pam may set these, and no token of it (`assert_param_permission_common` in PVE::API2::Backup). */
const ROOT_ONLY = ['dumpdir', 'script', 'tmpdir']

function assessRetention(change: Change, context: PlanContext): ResultAsync<Assessment, Failure> {
  // An undo can reduce a change, which is then not the one in the context.
  const planned = pruningChanges({...context, changes: [...context.changes, change]})
  const losses = context.reader.pve.service(BackupLosses).ofJob(change.id, planned)
  return losses.map(({isLoss, warnings}) => ({warnings, destructive: isLoss}))
}

function assessBackupJob(change: Change, context: PlanContext) {
  const {action, id, keys, present, settings} = change
  if (action === 'delete') return assessRetention(change, context)

  const selects = isOn(settings['all']) || 'vmid' in settings || 'pool' in settings
  const command = (key: string) =>
    runOn(
      'node',
    )`pvesh set /cluster/backup/${id} ${key in settings ? [`--${key}`, String(settings[key])] : ['--delete', key]}`
  return ResultAsync.combine([loginOf(context.reader), assessRetention(change, context)]).map(
    async ([login, retention]) =>
      combined([
        retention,
        selects && {warnings: await commandWarnings(change, context)},
        !selects && refuse('selects no guests', 'Set vmids, pool or "all: true"'),
        action === 'update' &&
          'pool' in settings &&
          'exclude' in settings &&
          refuse('is removed by every change of a job for a pool', 'Set "exclude: null"', 'exclude'),
        login !== 'root@pam' &&
          present?.settings['dumpdir'] !== undefined &&
          refuse('only root@pam with a password may change a job with dumpdir', 'Change it with pvesh on a node'),
        ...['dow', 'starttime'].map(
          (key) => keys.includes(key) && refuse('is not stored', 'Use schedule instead', key),
        ),
        ...ROOT_ONLY.map(
          (key) =>
            login !== 'root@pam' &&
            keys.includes(key) &&
            refuse('only root@pam with a password may change this', prose`Run on a node: ${command(key)}`, key),
        ),
      ]),
  )
}

/** The warnings of `job create`. The references already report a storage that is missing. */
async function commandWarnings({desired, id, settings}: Change, {changes, reader}: PlanContext): Promise<string[]> {
  const resources = desired.locate && (await reader.pve.repository(Inventory).resources().unwrapOr(undefined))
  if (resources === undefined) return []

  const {storage, ...rest} = jobFrom({id, ...settings})
  const isPlanned = changes.some((other) => other.kind === 'storage' && other.id === storage)
  const isKnown = !isPlanned && resources.storages.some((other) => other.storage === storage)
  const job = {...rest, ...(isKnown && defined({storage}))}
  const hiddenPools = await reader.pve
    .service(Visibility)
    .hiddenPools(compact([job.pool]))
    .unwrapOr(new Map())
  const mayGetGuests = changes.some((other) => isGuest(other) && other.action !== 'delete')
  return jobWarnings(job, job, resources, hiddenPools, mayGetGuests).unwrapOr([])
}

class BackupJobResource extends ConfigResource {
  creationDefaults({storage}: Patch): Settings {
    const {compress, mode, notesTemplate} = NEW_JOB_DEFAULTS
    // The server accepts a notes template only together with a storage.
    return {compress, mode, ...(typeof storage === 'string' && {'notes-template': notesTemplate})}
  }

  override check({all, exclude, pool, vmids}: Document): Mistake[] {
    const given = {vmids: itemsOf(vmids).length > 0, all: isOn(all), pool: itemsOf(pool).length > 0}
    const [first, ...others] = Object.entries(given)
      .filter(([, isGiven]) => isGiven)
      .map(([name]) => name)
    if (given.vmids && itemsOf(exclude).length > 0) others.push('exclude')
    return others.map((name) => ({path: [name], message: `conflicts with ${first}`, remedy: 'remove one of them'}))
  }
}

export const BACKUP_JOB_KIND: ResourceKind = new BackupJobResource(BACKUP_JOB, {
  kind: 'backup-job',
  readOnly: ['type', 'next-run'],
  // Unset keys come from /etc/vzdump.conf on each node, or from the storage.
  inherits: true,
  defaults: {all: '0', enabled: '1', 'repeat-missed': '0'},
  fields: {
    vmids: selection('vmids', () => ({all: null, pool: null, exclude: null})),
    all: selection('all', () => ({vmid: null, pool: null})),
    pool: selection('pool', (present) => ({vmid: null, all: null, ...(!('pool' in present) && {exclude: null})})),
    exclude: selection('exclude', (present) => ('pool' in present ? {} : {vmid: null, all: '1'})),
  },
  touchedAlso: GUEST_DELETION,
  references: (_id, settings) => [
    ...named('pool', settings, 'pool'),
    ...named('storage', settings, 'storage', true),
    ...named('guest', settings, 'vmid', true),
  ],
  assess: assessBackupJob,
})

const vmidOf = (id: string): string => id.split('-')[0] ?? ''

function assessReplication({action, id, settings}: Change, {reader}: PlanContext): ResultAsync<Assessment, Failure> {
  if (action === 'delete') {
    return okAsync({destructive: true, irreversible: ['the replicated disks must be copied again']})
  }

  if (action !== 'create') return okAsync({})
  return safeTry(async function* () {
    const isBeingRemoved = (yield* reader.rows(REPLICATION.path)).some((row) => row['id'] === id)
    const node = (yield* guestRow(reader, vmidOf(id)))?.['node']
    return ok(
      combined([
        isBeingRemoved && refuse('is still being removed', 'Try again in a minute'),
        node !== undefined &&
          node === settings['target'] &&
          refuse('is the node that the guest is on', 'Choose another node', 'target'),
      ]),
    )
  })
}

class ReplicationResource extends ConfigResource {
  /**
   * The server reverses a job when its guest migrates to the target. The job still connects the same two nodes, so this
   * is not reported as a difference.
   */
  override read(reader: ClusterReader, id: string, desired?: Desired): ResultAsync<Resource | undefined, Failure> {
    const target = desired?.patch({})['target']
    return this.listed(reader, id).andThen((row) =>
      super.read(reader, id).map((job) => {
        const isReversed = job !== undefined && typeof target === 'string' && row?.['source'] === target
        return isReversed ? {...job, settings: applyPatch(job.settings, {target})} : job
      }),
    )
  }
}

export const REPLICATION_KIND: ResourceKind = new ReplicationResource(
  // Deleting a replication job only marks it for removal by its next run, so hide marked jobs.
  {...REPLICATION, list: {path: REPLICATION.path, rows: (rows) => rows.filter((row) => !('remove_job' in row))}},
  {
    kind: 'replication',
    audit: {path: '/vms', privileges: ['VM.Audit'], pathOf: (id) => `/vms/${vmidOf(id)}`},
    readOnly: ['guest', 'jobnum', 'source'],
    touchedAlso: GUEST_DELETION,
    references: (id, settings) => [
      {kind: 'guest', id: vmidOf(id)},
      ...splitList(settings['target']).map((node) => ({kind: 'node', id: node, key: 'target'})),
    ],
    assess: assessReplication,
  },
)
