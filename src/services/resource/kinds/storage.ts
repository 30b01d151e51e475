import type {ResultAsync} from 'neverthrow'
import type {EntryField, EntryKind} from '../../../domain/entry/kind.js'
import type {Failure} from '../../../domain/failure.js'
import {guestLabel} from '../../../domain/guest.js'
import {listType, settingField} from '../../../domain/resource/fields.js'
import {base64, MASK} from '../../../domain/resource/masks.js'
import type {Change} from '../../../domain/resource/resource.js'
import {checkStorageValues} from '../../../domain/storage/new-storage.js'
import {SHARED_TYPES, STORAGE_TYPES, storageTypeOf} from '../../../domain/storage/types.js'
import {BackupLosses} from '../../storage/backup-losses.js'
import {StorageRemovalService} from '../../storage/remove.js'
import type {Assessment, PlanContext, ResourceKind} from '../kind.js'
import {combined, deletesBackups, plannedFor, plannedGuest, refuse, refuseDeletion, refuseIfUsed} from './checks.js'
import {ConfigResource, without} from './config-resource.js'

const text = (api: string, flag: string): EntryField => ({api, flag})
const flag = (api: string, description: string): EntryField => ({api, type: 'flag', flag: description})
const secret = (api: string): EntryField => ({api, type: 'secret'})

const content = settingField(
  'content',
  listType(','),
  'Content types that the storage can hold, e.g. images or backup.',
)

const STORAGE: EntryKind = {
  noun: 'storage',
  topic: 'storage',
  path: '/storage',
  id: 'storage',
  example: 'nas',
  fields: {
    type: {api: 'type', flag: 'Storage type, e.g. dir, nfs, zfspool or pbs.', isFixed: true, isRequired: true},
    path: text('path', 'Directory or mount point on the nodes.'),
    server: text('server', 'Host name or IP address of the server.'),
    port: {api: 'port', type: 'number', flag: 'Port of the server.'},
    export: text('export', 'Path of the NFS export.'),
    share: text('share', 'Name of the SMB share.'),
    subdir: text('subdir', 'Directory within the share or file system.'),
    datastore: text('datastore', 'Datastore on the Proxmox Backup Server.'),
    namespace: text('namespace', 'Namespace in the datastore or Ceph pool.'),
    fingerprint: text('fingerprint', 'SHA-256 fingerprint of the certificate of the Proxmox Backup Server.'),
    portal: text('portal', 'Address of the iSCSI portal.'),
    target: text('target', 'Name of the iSCSI target.'),
    vgname: text('vgname', 'LVM volume group.'),
    thinpool: text('thinpool', 'LVM thin pool.'),
    pool: text('pool', 'ZFS dataset or Ceph pool.'),
    username: text('username', 'User name for the server.'),
    domain: text('domain', 'SMB domain.'),
    content: {api: 'content', type: 'list', flag: content.description},
    nodes: {api: 'nodes', type: 'list', flag: 'Make the storage available only on these nodes.'},
    shared: flag('shared', 'All nodes see the same content.'),
    sparse: flag('sparse', 'Allocate ZFS volumes on demand.'),
    enabled: {api: 'disable', type: 'inverse', flag: 'Enable the storage.'},
    isMountpoint: text('is_mountpoint', 'Treat the storage as offline unless it is mounted: yes, no or a path.'),
    keep: text('prune-backups', 'Retention policy for backups, e.g. keep-last=3,keep-daily=7.'),
    bwlimit: text('bwlimit', 'Bandwidth limits in KiB/s, e.g. restore=102400.'),
    mountOptions: text('options', 'Mount options, e.g. vers=4.2.'),
    encryptionKey: text('encryption-key', `${MASK} if backups are encrypted. A new storage then needs the key.`),
    masterPubkey: text('master-pubkey', `${MASK} if backups include their key, encrypted with a public master key.`),
    password: secret('password'),
    keyring: secret('keyring'),
  },
  loss: 'The contents are kept, but can no longer be used. Permissions and pool memberships of the storage are lost.',
}

const KEY = 'encryption-key'

/**
 * The options that a storage type's plugin marks as `fixed`. The API schema lacks this, because it describes all types
 * together.
 */
function fixedKeys(name: string): string[] {
  const {changeable = [], fixed = [], required = []} = storageTypeOf(name) ?? {}
  const ofFiles = ['cifs', 'dir', 'nfs'].includes(name) ? ['snapshot-as-volume-chain'] : []
  const location = required.filter((key) => !changeable.includes(key))
  return [...location, ...fixed.filter((key) => key !== 'mountpoint'), ...ofFiles]
}

/** Options that only some types have. */
function typeOptions(name: string): string[] {
  const {changeable = [], fixed = [], required = []} = storageTypeOf(name) ?? {}
  return [...required, ...fixed, ...changeable]
}

function assessSettings({action, id, keys, present, settings}: Change, {reader}: PlanContext): Assessment {
  const name = String(settings['type'])
  const type = storageTypeOf(name)
  const isNew = action === 'create'
  const fixed = isNew ? [] : fixedKeys(name)
  const missing = isNew ? (type?.required ?? []).filter((key) => settings[key] === undefined) : []
  const checked =
    type !== undefined && keys.includes('content') && 'content' in settings
      ? checkStorageValues(name, type, {content: String(settings['content'])})
      : undefined
  const ofOtherTypes = STORAGE_TYPES.flatMap(typeOptions).filter((key) => !typeOptions(name).includes(key))
  // On a newer server, a type may have gained an option of another.
  const isKnown = type !== undefined && reader.api.isExact
  const foreign = keys.filter((key) => isKnown && key in settings && ofOtherTypes.includes(key))
  const recreate = 'Keep the current value, or delete the storage and create it again'
  return combined([
    ...missing.map((key) => refuse(`is required for the type ${name}`, `Set ${key} in the file`, key)),
    ...fixed.map((key) => keys.includes(key) && refuse('can only be set when the storage is created', recreate, key)),
    ...foreign.map((key) => refuse(`is not an option of the type ${name}`, 'Remove the key', key)),
    checked?.isErr() === true && {refusals: [{key: 'content', failure: {...checked.error, kind: 'invalid-parameter'}}]},
    keys.includes('shared') &&
      SHARED_TYPES.has(name) &&
      settings['shared'] !== '1' &&
      refuse(`storages of the type ${name} are always shared`, 'Remove the key', 'shared'),
    id === 'local' && keys.includes('nodes') && refuse('local is always on all nodes', 'Remove the key', 'nodes'),
    keys.includes(KEY) &&
      present?.settings[KEY] !== undefined &&
      refuse('existing backups cannot be read without the key', 'Save the key, and remove it with pvesm set', KEY),
  ])
}

function assessDeletion({id, present}: Change, context: PlanContext): ResultAsync<Assessment, Failure> {
  const stays = (change: Change | undefined) => change?.action !== 'delete'
  const jobStays = (job: Change | undefined) =>
    job === undefined ||
    (stays(job) && (job.settings['storage'] === id || String(job.settings['fleecing']).includes(`storage=${id}`)))
  return context.reader.pve
    .service(StorageRemovalService)
    .plan(id, {force: true, parallel: 8})
    .map(({preview: {backupJobs, guests, storages, unknown}}) =>
      combined([
        refuseIfUsed([
          ...guests.filter(({vmid}) => stays(plannedGuest(context, String(vmid)))).map((guest) => guestLabel(guest)),
          ...backupJobs
            .filter((job) => jobStays(plannedFor(context, 'backup-job', job)))
            .map((job) => `backup-job ${job}`),
          ...storages.filter((name) => stays(plannedFor(context, 'storage', name))).map((name) => `storage ${name}`),
        ]),
        unknown.length > 0 &&
          refuse(`cannot check whether it is used: ${unknown.join('; ')}`, 'Try again when all nodes are online'),
        present?.settings[KEY] !== undefined && {
          destructive: true,
          irreversible: ['the encryption key is deleted, and the backups cannot be read without a copy of it'],
        },
      ]),
    )
}

export const STORAGE_KIND: ResourceKind = new ConfigResource(STORAGE, {
  kind: 'storage',
  audit: {
    path: '/storage',
    privileges: ['Datastore.Audit', 'Datastore.AllocateSpace'],
    pathOf: (name) => `/storage/${name}`,
  },
  // Without their own value, the two `create-` settings follow `mkdir`.
  defaults: {shared: '0', sparse: '0', 'create-base-path': '', 'create-subdirs': ''},
  normalize: {path: (path) => path.replace(/(?<=[^/])\/+$/, '')},
  fields: {
    // The server fills in the default of the type.
    content: {
      ...content,
      toApi: (value, present, document) =>
        content.toApi?.(value ?? storageTypeOf(String(present['type']))?.defaultContent ?? null, present, document) ??
        {},
    },
  },
  // The API returns a fingerprint or `1` for the two keys. An export shows that they exist, so that a copy is not left unencrypted.
  masks: {
    options: {secret: 'mountSecret', hide: (options) => options.replaceAll(/(?<=(^|,)(pass\w*|secret)=)[^,]+/g, MASK)},
    [KEY]: {secret: 'encryptionKey', hide: () => MASK, isWhole: true},
    'master-pubkey': {secret: 'masterPubkey', hide: () => MASK, isWhole: true, encode: (pem) => base64(`${pem}\n`)},
  },
  multiLineSecrets: ['keyring', KEY, 'master-pubkey'],
  canHaveSecrets: ({settings}) => storageTypeOf(String(settings['type']))?.secret.length !== 0,
  keepsSecret: (key, {settings}) => key === KEY && KEY in settings,
  // LVM can be built on a volume of another storage.
  rank: ({settings}) => Number('base' in settings),
  toSend: (change) => (SHARED_TYPES.has(String(change.settings['type'])) ? without(change, 'shared') : change),
  assess(change, context) {
    const {action, id, present, settings} = change
    if (action === 'delete') return id === 'local' ? refuseDeletion(change) : assessDeletion(change, context)
    if (present === undefined) return assessSettings(change, context)
    return context.reader.pve
      .service(BackupLosses)
      .ofStorage(id, present.settings, settings)
      .map((losses) => combined([assessSettings(change, context), deletesBackups(losses)]))
  },
})
