import type {Call} from '../kernel/call.js'
import {ProxyError} from '../kernel/router.js'
import type {StorageRecord} from '../kernel/state.js'
import {isEnabledOn} from '../views/node-figures.js'
import {hasContent} from './volumes.js'

/** The number of pvedaemon's processes, which handle all protected methods of a node. */
const WORKERS = 3
const PROXY_TIMEOUT_SECONDS = 30

/**
 * Lets a call of a protected method time out if it touches a hung share, or if the node has no free worker. The worker
 * stays blocked until the share returns (docs/proxmox/stale-views.md, "A hung share"). Undefined if the call may continue.
 */
export function workerGate(call: Call): Promise<never> | undefined {
  const {node, world} = call
  const {blockedWorkers = 0} = world.node(node)
  const storages = [...world.store.of('storages').values()]
  const waiting = storages.filter(({waitingForNfsd}) => waitingForNfsd?.includes(node))
  if (blockedWorkers + waiting.length < WORKERS && !startWaitingForNfsd(call)) {
    const hung = storages.filter((storage) => storage.isHung)
    if (!hung.some((storage) => isEnabledOn(storage, node) && touches(call, storage))) return undefined

    world.store.of('nodes').update(node, {blockedWorkers: blockedWorkers + 1})
  }

  return world.clock.sleep(PROXY_TIMEOUT_SECONDS, {lasting: true}).then(() => {
    throw new ProxyError(596, 'Connection timed out')
  })
}

/** Without nfsd, only a node's first listing blocks a worker. Later ones fail when they activate the storage. */
function startWaitingForNfsd(call: Call): boolean {
  if (call.template !== '/nodes/{node}/storage/{storage}/content') return false

  const storages = call.world.store.of('storages')
  const id = call.required('storage')
  const waiting = storages.get(id)?.waitingForNfsd
  if (waiting === undefined || waiting.includes(call.node)) return false

  storages.update(id, {waitingForNfsd: [...waiting, call.node]})
  return true
}

function touches(call: Call, storage: StorageRecord): boolean {
  const {template} = call
  // These activate all storages with the content types, and only then select the requested storage.
  if (template === '/nodes/{node}/storage' || template === '/nodes/{node}/storage/{storage}/status') {
    const content = call.list('content')
    return content.length === 0 || content.some((type) => hasContent(storage, type))
  }

  if (template === '/nodes/{node}/vzdump/extractconfig') {
    return call.required('volume').startsWith(`${storage.storage}:`)
  }

  const usesStorage = /^\/nodes\/\{node\}\/(?:vzdump$|storage\/\{storage\}\/(?!rrd))/.test(template)
  return usesStorage && call.text('storage') === storage.storage
}
