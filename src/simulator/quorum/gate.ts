import {withClusterLock} from '../config/cluster-lock.js'
import type {Call} from '../kernel/call.js'
import {die} from '../kernel/pve-error.js'
import {REFUSALS} from './refusals.js'

/** Changes that only affect the node itself, so they do not need the cluster. */
const LOCAL = /^\/access\/ticket$|^\/nodes\/\{node\}\/(?:apt|dns|hosts|network|services|status|tasks|time)(?:\/|$)/

/** Refuses changes on a node without quorum, before their handler runs. Undefined if the change may continue. */
export function quorumGate(call: Call): Promise<void> | undefined {
  if (call.method === 'GET' || call.world.meta.clusterName === undefined) return undefined

  const forms = call.world.ringFormsIn(call.node)
  // while a node may be about to lose quorum, changes wait until that is certain
  if (forms > 0 && !writes(call)) return undefined
  if (forms > 0 && !call.world.willBeQuorate(call.node)) {
    return call.world.clock.sleep(forms, {lasting: true}).then(() => refuse(call))
  }

  return refuse(call)
}

/** Delays the reply to a change after a node has failed, until the cluster has reorganized itself. */
export function ringDelay(call: Call, result: unknown): number {
  if (call.method === 'GET' || !writes(call)) return 0

  const isTask = typeof result === 'string' && result.startsWith('UPID:')
  const creates = /^\/nodes\/\{node\}\/(?:lxc|qemu)$/.test(call.template)
  return isTask && !creates ? 0 : call.world.ringFormsIn(call.node)
}

function writes(call: Call): boolean {
  return call.world.meta.clusterName !== undefined && !LOCAL.test(call.template)
}

function refuse(call: Call): Promise<void> | undefined {
  if (call.world.isQuorate(call.node)) return undefined

  const rule = REFUSALS[`${call.method} ${call.template}`]
  const refusal = typeof rule === 'function' ? rule(call) : rule
  if (refusal === undefined) return undefined
  if (refusal === 'not-ready') return call.world.checkQuorum(call.node) as undefined
  if ('text' in refusal) return die(refusal.text)
  return Promise.resolve(withClusterLock<void>(call, refusal.lock, () => undefined, refusal.prefix))
}
