import {createHash} from 'node:crypto'
import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {hasPrivilege} from '../../domain/access/permissions.js'
import {fail, type Failure} from '../../domain/failure.js'
import {nodeCommand} from '../../domain/shell/node-commands.js'
import {enableContentHint} from '../../domain/storage/enable-content.js'
import {holdsFiles, type NodeStorage} from '../../domain/storage/storage.js'
import {homelab, prose, runOn} from '../../domain/text/advice.js'
import {AccessRepository} from '../../repositories/access/access.js'
import type {Pve} from '../../repositories/pve.js'
import {Inventory} from '../lookup/inventory.js'
import {shellObstacle, withSshHint, type NodeShell} from '../node/node-shell.js'
import {makePlan, type Plan, type TaskResult} from '../operation/plan.js'

interface SnippetRequest {
  readonly name: string
  readonly text: string
  readonly storage?: string | undefined
  /** Default: all nodes on which the storage is available. */
  readonly node?: string | undefined
  /** Replace a snippet with other content. */
  readonly force?: boolean
  /** Skip the nodes that have a snippet with other content. */
  readonly keepsExisting?: boolean
}

export interface SnippetUpload extends TaskResult {
  /** The volume ID, for `hookscript` or `cicustom`. */
  readonly volume: string
  /** The nodes to which the file is sent; empty if they all have it. */
  readonly nodes: readonly string[]
  /** The nodes that get no copy, because they are offline or their storage is unavailable. */
  readonly skipped: readonly {readonly node: string; readonly reason: string}[]
  readonly executable: boolean
  readonly changed: boolean
}

const PLAIN_NAME = /^\w[\w.-]*$/

/**
 * Plans to copy a snippet over SSH, because the API cannot upload one. Fails with `usage` for an invalid name, with
 * `refused` without a storage, with `permission` without the privilege or SSH, with `node-offline` if no node of the
 * storage is online, and with `already-exists`.
 */
export function planSnippetUpload(
  pve: Pve,
  ssh: NodeShell,
  request: SnippetRequest,
): ResultAsync<Plan<SnippetUpload, SnippetUpload>, Failure> {
  const {force = false, name, text} = request
  const checksum = createHash('sha256').update(text).digest('hex')
  const executable = text.startsWith('#!')
  // Snippets often contain secrets, and only root reads them.
  const mode = executable ? '700' : '600'
  return safeTry(async function* () {
    if (!PLAIN_NAME.test(name)) {
      return fail('usage', `invalid snippet name "${name}"`, {
        hint: 'Use --name with letters, digits, ".", "-" and "_"',
      })
    }

    const {storages} = yield* pve.repository(Inventory).resources('storage')
    // The storages of a node are still listed as available for minutes after it went offline.
    const {members} = yield* pve.repository(Inventory).status()
    const offline = new Set(members.filter(({online}) => !online).map(({node}) => node))
    const {skipped, storage, targets} = yield* chooseTargets(storages, offline, request)
    const volume = `${storage}:snippets/${name}`
    const path = `/storage/${storage}`
    const permissions = yield* pve.repository(AccessRepository).permissions(path)
    if (!hasPrivilege(permissions, path, 'Datastore.Allocate')) {
      return fail('permission', `uploading a snippet needs Datastore.Allocate on ${path}`)
    }

    const nodes: string[] = []
    for (const node of targets) {
      const obstacle = await shellObstacle(node, ssh)
      if (obstacle !== undefined) {
        return fail('permission', `the API cannot upload snippets, and ${obstacle.reason}`, {
          hint: withSshHint(
            obstacle.hint,
            prose`Copy the file to ${node}, and run on that node: ${runOn('node', node)`install -m ${mode} ${name} "$( pvesm path ${volume} )"`}`,
          ),
        })
      }

      const found = yield* await ssh(node, nodeCommand('inspectSnippet', volume))
      const existing = /^[\da-f]{64}/m.exec(found)?.[0]
      const differs = existing !== undefined && existing !== checksum
      if (differs && request.keepsExisting === true) continue
      if (differs && !force) {
        return fail('already-exists', `${volume} on ${node} has other content`, {
          hint: 'Use --name, or replace it with --force',
        })
      }

      if (existing !== checksum || (executable && !/^executable$/m.test(found))) nodes.push(node)
    }

    const preview: SnippetUpload = {volume, nodes, skipped, executable, changed: nodes.length > 0}
    const apply = () =>
      safeTry(async function* () {
        for (const node of nodes) {
          yield* await ssh(node, nodeCommand('writeSnippet', volume, mode, checksum), Buffer.from(text))
        }

        return ok(preview)
      })
    return ok(makePlan({preview, changes: preview.changed, apply}))
  })
}

/** Prefers a shared storage, because the guests that use the snippet can then migrate. */
function chooseTargets(
  storages: readonly NodeStorage[],
  offline: ReadonlySet<string>,
  request: SnippetRequest,
): Result<{storage: string; targets: string[]; skipped: SnippetUpload['skipped']}, Failure> {
  const named = storages
    .filter(({node, storage}) => node === (request.node ?? node) && storage === (request.storage ?? storage))
    .toSorted((a, b) => a.storage.localeCompare(b.storage, 'en'))
  if (named.length === 0) {
    return fail('not-found', 'no such storage or node', {hint: prose`See: ${homelab`proxmox storage list`}`})
  }

  const nodes = [...new Set(named.map(({node}) => node))]
  if (nodes.every((node) => offline.has(node))) {
    return fail('node-offline', `cannot upload to an offline node: ${nodes.join(', ')}`, {
      hint: prose`See: ${homelab`proxmox cluster status`}`,
    })
  }

  const isReachable = ({available, node}: NodeStorage) => available && !offline.has(node)
  const usable = named.filter(
    (entry) => isReachable(entry) && holdsFiles(entry, 'snippets') && PLAIN_NAME.test(entry.storage),
  )
  const chosen = usable.find(({shared}) => shared) ?? usable[0]
  if (chosen === undefined) {
    return fail('refused', 'no available storage accepts snippets', {hint: enableContentHint(named, 'snippets')})
  }

  const {storage} = chosen
  const copies = chosen.shared ? [chosen] : named.filter((entry) => entry.storage === storage)
  return ok({
    storage,
    targets: copies.filter(isReachable).map(({node}) => node),
    skipped: copies
      .filter((entry) => !isReachable(entry))
      .map(({node}) => ({node, reason: offline.has(node) ? 'it is offline' : `${storage} is not available on it`})),
  })
}
