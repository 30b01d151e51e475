import {FILE_STORAGES} from '../../../../domain/backup/archive.js'
import {isMasked} from '../../../../domain/resource/masks.js'
import {splitList, type Settings} from '../../../../domain/resource/settings.js'
import {allowsContent} from '../../../../domain/storage/content.js'
import {prose, runOn} from '../../../../domain/text/advice.js'
import type {StorageState} from '../../../../repositories/storage/node-storages.js'
import {CHOSEN, distinct, type NodeMap} from './mapping.js'
import {ofKind, patched, savedSettingsOf, textOf, type SavedResource} from './saved.js'
import type {PathProbe, TargetCluster, TargetNode} from './target.js'
import type {NameMapping, Note} from './types.js'

export interface StoragePlan {
  /**
   * The storages that the recovery should create. Storages that already exist are included, so that differences from
   * their backed-up settings are reported.
   */
  readonly resources: readonly SavedResource[]
  readonly manual: readonly Note[]
  readonly warnings: readonly Note[]
  readonly createsBackupStorage: boolean
  /**
   * Chooses a storage on a node of the new cluster for the guest disks that used to be on the storage `old`. Returns
   * undefined if the node has no storage for that content type.
   */
  place(old: string, node: TargetNode, content: string): NameMapping | undefined
  /**
   * Returns the storage that replaces an old one in restored jobs, pools and permissions. Undefined if there is none.
   */
  rename(old: string): string | undefined
}

const POOL_TYPES: ReadonlySet<string> = new Set(['lvm', 'lvmthin', 'zfspool'])
const SERVER_TYPES: ReadonlySet<string> = new Set(['cifs', 'nfs', 'pbs'])

/** Returns the ZFS dataset, volume group or thin pool behind a storage, in the format of `TargetNode.pools`. */
function poolOf(settings: Settings): string {
  const names = ['pool', 'vgname', 'thinpool'].flatMap((key) => settings[key] ?? [])
  return `${textOf(settings, 'type')} ${names.join('/')}`
}

/**
 * Decides which of the old cluster's storages are recreated, and which storages replace the others. Existing storages
 * are never changed.
 */
export async function planStorages(
  saved: readonly SavedResource[],
  target: TargetCluster,
  nodes: NodeMap,
  chosen: ReadonlyMap<string, string>,
  pathExists: PathProbe,
): Promise<StoragePlan> {
  const resources: SavedResource[] = []
  const manual: Note[] = []
  const warnings: Note[] = []
  const exists = (id: string) => savedSettingsOf(target.present, 'storage', id) !== undefined
  for (const old of ofKind(saved, 'storage')) {
    const subject = `storage ${old.id}`
    const limitedTo = distinct(splitList(old.settings['nodes']).map((name) => nodes.of(name).name))
    const storage = patched(old, {nodes: limitedTo.join(',') || null})
    const hosts = target.nodes.filter(({name}) => limitedTo.length === 0 || limitedTo.includes(name))
    const type = textOf(old.settings, 'type')
    if (POOL_TYPES.has(type) && !exists(old.id)) {
      const pool = poolOf(old.settings)
      const isTaken = ofKind(target.present, 'storage').some(({settings}) => poolOf(settings) === pool)
      if (!chosen.has(old.id) && !isTaken && hosts.some(({pools}) => pools.includes(pool))) resources.push(storage)

      continue
    }

    const obstacle = obstacleOf(storage)
    if (obstacle !== undefined && !exists(old.id)) {
      manual.push({
        subject,
        message: `the storage is not created: ${obstacle}`,
        hint: 'Add the storage in the web interface',
        kind: 'failure',
      })
      continue
    }

    // Check that the disk of a directory storage is mounted. Otherwise Proxmox VE would create the folder on the system
    // disk, and backups would fill that disk.
    const path = textOf(old.settings, 'path')
    const isFolder = type === 'dir' && old.id !== 'local'
    const hasFolder = isFolder ? await pathExists(hosts[0]?.name ?? '', path) : true
    const needsPassword = type === 'pbs' || (type === 'cifs' && 'username' in old.settings)
    const isEnabled = exists(old.id) && savedSettingsOf(target.present, 'storage', old.id)?.['disable'] !== '1'
    if (isEnabled || (hasFolder !== false && !needsPassword)) {
      resources.push(storage)
      if (hasFolder === undefined) {
        warnings.push({subject, message: `cannot check without SSH whether the disk of ${path} is mounted`})
      }

      continue
    }

    resources.push(patched(storage, {disable: '1'}))
    const enable = runOn('node')`pvesm set ${old.id} --disable 0`
    manual.push(
      needsPassword
        ? {
            subject,
            message: 'the storage is disabled until you enter its password',
            hint: prose`Run on the node: ${runOn('node')`pvesm set ${old.id} --disable 0 --password`}`,
          }
        : {
            subject,
            message: `the storage is disabled because ${path} does not exist`,
            hint: prose`Mount the disk, then run: ${enable}`,
            kind: 'failure',
          },
    )
  }

  function isUsable(id: string, node: TargetNode, content: string): boolean {
    if (exists(id)) return node.storages.some((state) => state.storage === id && accepts(state, content))

    const planned = savedSettingsOf(resources, 'storage', id)
    if (planned === undefined || planned['disable'] === '1') return false

    const isOnNode = splitList(planned['nodes'] ?? node.name).includes(node.name)
    const hasPool = !POOL_TYPES.has(textOf(planned, 'type')) || node.pools.includes(poolOf(planned))
    return isOnNode && hasPool && allowsContent(splitList(planned['content']), content)
  }

  // Chooses a replacement for a storage that is not usable on the new node. A resumed recovery must make the same
  // choice, so the choice does not depend on values that change, such as free space.
  function substitute(node: TargetNode, content: string): string | undefined {
    const isOld = ({storage}: StorageState) =>
      !storage.startsWith('local') && savedSettingsOf(saved, 'storage', storage) !== undefined
    const rank = (state: StorageState) => Number(state.shared) * 4 + Number(isOld(state)) * 2 + Number(isRoot(state))
    return node.storages
      .filter((state) => accepts(state, content))
      .sort((a, b) => (a.storage < b.storage ? -1 : 1))
      .sort((a, b) => rank(a) - rank(b) || (b.totalBytes ?? 0) - (a.totalBytes ?? 0))[0]?.storage
  }

  function place(from: string, node: TargetNode, content: string): NameMapping | undefined {
    const wanted = chosen.get(from) ?? from
    if (isUsable(wanted, node, content)) return {kind: 'storage', from, to: wanted, reason: CHOSEN}

    const to = chosen.has(from) ? undefined : substitute(node, content)
    const isKnown = exists(from) || savedSettingsOf(resources, 'storage', from) !== undefined
    const reason = isKnown
      ? `the original storage cannot currently hold guest disks on ${node.name}`
      : `${node.name} has no such storage`
    return to === undefined ? undefined : {kind: 'storage', from, to, reason}
  }

  function rename(old: string): string | undefined {
    if (exists(old) || savedSettingsOf(resources, 'storage', old) !== undefined) return old

    const settings = savedSettingsOf(saved, 'storage', old)
    const content = ['images', 'rootdir'].find((type) => allowsContent(splitList(settings?.['content']), type))
    const node = nodes.of(splitList(settings?.['nodes'])[0] ?? '')
    return chosen.get(old) ?? (content === undefined ? undefined : place(old, node, content)?.to)
  }

  const createsBackupStorage = resources.some(({id, settings}) => !exists(id) && holdsArchives(settings))
  return {resources, manual, warnings, createsBackupStorage, place, rename}
}

function holdsArchives(settings: Settings): boolean {
  const isEnabled = settings['disable'] !== '1'
  return isEnabled && FILE_STORAGES.has(textOf(settings, 'type')) && splitList(settings['content']).includes('backup')
}

const isRoot = ({storage}: StorageState): boolean => storage === 'local'

const accepts = (state: StorageState, content: string): boolean =>
  state.active && state.enabled && allowsContent(state.content, content)

function obstacleOf({settings}: SavedResource): string | undefined {
  const type = textOf(settings, 'type')
  if (type !== 'dir' && !SERVER_TYPES.has(type)) {
    return `storages of the type ${type} must be set up on the node by hand`
  }

  // Do not create a storage without its encryption key, because it would receive unencrypted backups.
  return Object.values(settings).some(isMasked)
    ? 'the encryption key or mount password is not in the cluster export'
    : undefined
}
