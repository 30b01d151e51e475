import {splitList, type Settings} from '../../../../domain/resource/settings.js'
import {prose, runOn} from '../../../../domain/text/advice.js'
import {parsePropertyString} from '../../../../domain/text/property-string.js'
import {isGuest} from '../../../../services/resource/kinds/checks.js'
import {patched, savedSettingsOf, textOf, type SavedResource} from './saved.js'
import {ResourceSelection, type Translation} from './settings.js'

const UNCHANGED_KINDS: ReadonlySet<string> = new Set([
  'metric-server',
  'notification-matcher',
  'notification-target',
  'realm-sync-job',
])

/** The node of each restored guest, by VMID. */
type Restored = ReadonlyMap<string, string>

/**
 * Returns the cluster settings that a recovery applies after it has restored the guests. The cluster and node firewalls
 * are handled separately.
 */
export function settingsAfter(translation: Translation, restored: Restored): ResourceSelection {
  const selection = new ResourceSelection()
  for (const resource of translation.saved) {
    const {id, kind, settings} = resource
    const only = (key: string) => {
      if (key in settings) selection.add({kind, id, settings: {[key]: textOf(settings, key)}})
    }

    if (isGuest(resource) && restored.has(id)) only('pool')
    else if (kind === 'cluster') only('bwlimit')
    else if (kind === 'firewall' && id.startsWith('guest/') && restored.has(id.slice(6))) selection.add(resource)
    else if (kind === 'acl') addAcl(resource, translation, restored, selection)
    else if (kind === 'backup-job') addJob(resource, translation, selection)
    else if (kind === 'replication') addReplication(resource, translation, restored, selection)
    else if (kind.startsWith('ha-')) addHa(resource, translation, restored, selection)
    else if (UNCHANGED_KINDS.has(kind)) selection.add(resource)
  }

  return selection
}

function addAcl(acl: SavedResource, translation: Translation, restored: Restored, selection: ResourceSelection): void {
  const {login, present} = translation.target
  const path = mappedPath(acl.id, translation, restored)
  if (path === undefined) {
    selection.skip(acl, 'the guest or storage that these permissions apply to was not restored')
    return
  }

  // Never change the permissions of the user or token that runs the recovery. Even adding a role can remove rights,
  // because the roles on a path replace the inherited ones.
  const [user = ''] = login.split('!')
  const groups = splitList(savedSettingsOf(present, 'user', user)?.['groups']).map((group) => `group ${group}`)
  const own = [`token ${login}`, ...(user === 'root@pam' ? [] : [`user ${user}`, ...groups])]
  const granted = (key: string) => [savedSettingsOf(present, 'acl', path)?.[key] ?? []].flat()
  const changing = own.filter((key) => [acl.settings[key] ?? []].flat().some((role) => !granted(key).includes(role)))
  const rest = selection.without(
    {...acl, id: path},
    changing,
    'a recovery never changes the permissions of the login that it uses',
  )
  if (Object.keys(rest.settings).length > 0) selection.add(rest)
}

function mappedPath(path: string, {network, nodes, storages}: Translation, restored: Restored): string | undefined {
  const [, folder, name = '', rest = ''] =
    /^\/(vms|storage|nodes|sdn\/zones\/localnetwork)\/([^/]+)(.*)/.exec(path) ?? []
  if (folder === undefined) return path
  if (folder === 'vms') return restored.has(name) ? path : undefined
  if (folder === 'nodes') return `/nodes/${nodes.of(name).name}`

  const renamed = folder === 'storage' ? storages.rename(name) : network.renamed(name)
  return renamed === undefined ? undefined : `/${folder}/${renamed}${rest}`
}

function addJob(saved: SavedResource, translation: Translation, selection: ResourceSelection): void {
  const {isInUse = false, nodes, saved: all, storages, target} = translation
  const oldStorage = textOf(saved.settings, 'storage') || 'local'
  const storage = storages.rename(oldStorage)
  if (storage === undefined) {
    selection.skip(saved, `the job's storage ${oldStorage} was not restored`, 'failure')
    return
  }

  // Restore Proxmox backup jobs without `script`, `dumpdir` and `tmpdir`. Otherwise, an attacker who edited the
  // backed-up cluster settings could make the node run a script.
  const job = selection.without(saved, ['script', 'dumpdir', 'tmpdir'], 'files of the old node are not restored')
  const fleecing = textOf(job.settings, 'fleecing').replace(
    /(?<=storage=)[^,]+/,
    (name) => storages.rename(name) ?? name,
  )
  // Turn off pruning in restored backup jobs. Otherwise, new backups of incompletely restored guests could push out the
  // good backups from before the disaster.
  const definition = savedSettingsOf([...target.present, ...all], 'storage', storage)
  const mayHaveBackups = storage !== 'local' || isInUse
  const prunes =
    job.settings['remove'] !== '0' && mayHaveBackups && (retentionOf(job.settings) ?? retentionOf(definition))
  if (prunes === true) {
    const hint = prose`To turn pruning back on when all guests work, run on a node: ${runOn('node')`pvesh set /cluster/backup/${job.id} --delete remove`}`
    selection.note(job, `the job is restored with pruning off, to keep the surviving backups on ${storage}`, hint)
  }

  selection.add(
    patched(job, {
      ...(storage !== oldStorage && {storage}),
      ...(prunes === true && {remove: '0'}),
      node: 'node' in job.settings ? nodes.of(textOf(job.settings, 'node')).name : null,
      fleecing: fleecing || null,
    }),
  )
}

/**
 * True if Proxmox retention settings limit the number of backups, false if they keep all backups, and undefined if
 * retention is not configured.
 */
function retentionOf(settings: Settings | undefined): boolean | undefined {
  if (settings?.['prune-backups'] === undefined) return Number(settings?.['maxfiles'] ?? 0) > 0 || undefined
  return parsePropertyString(textOf(settings, 'prune-backups')).get('keep-all') !== '1'
}

function addReplication(
  job: SavedResource,
  {nodes}: Translation,
  restored: Restored,
  selection: ResourceSelection,
): void {
  const source = restored.get(job.id.split('-')[0] ?? '')
  const target = nodes.of(textOf(job.settings, 'target')).name
  if (source === undefined) selection.skip(job, 'the replicated guest was not restored')
  else if (source === target) selection.skip(job, 'replication needs a second node')
  else selection.add(patched(job, {target}))
}

function addHa(
  resource: SavedResource,
  {nodes, target}: Translation,
  restored: Restored,
  selection: ResourceSelection,
): void {
  const guests = resource.kind === 'ha-resource' ? [resource.id] : splitList(resource.settings['resources'])
  // Skip high availability on a single node. It would start guests out of order, and its watchdog can reset a node with
  // no other node to take over.
  if (target.nodes.length === 1) {
    selection.skip(resource, 'high availability needs several nodes')
  } else if (guests.some((sid) => !restored.has(sid.slice(3)))) {
    selection.skip(resource, 'the HA configuration refers to a guest that was not restored')
  } else {
    const preferred = new Map<string, string>()
    for (const entry of splitList(resource.settings['nodes'])) {
      const [old = '', ...priority] = entry.split(':')
      const {name} = nodes.of(old)
      if (!preferred.has(name)) preferred.set(name, [name, ...priority].join(':'))
    }

    selection.add(patched(resource, {nodes: [...preferred.values()].join(',') || null}))
  }
}
