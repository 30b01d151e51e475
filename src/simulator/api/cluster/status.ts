import {isAtLeast} from '../../../schema/release.js'
import {clusterIdentity} from '../../guest/identity.js'
import {nextIdOption, vmidRefusal} from '../../guest/next-id.js'
import type {Routes} from '../../kernel/call.js'
import {die, paramError} from '../../kernel/pve-error.js'

export const clusterStatusRoutes: Routes = {
  'GET /cluster/status'({world, via}) {
    const members = world.members()
    const nodes = members.map((node) => ({
      type: 'node',
      id: `node/${node.node}`,
      name: node.node,
      nodeid: node.nodeid,
      ip: node.ip,
      online: world.sees(via, node) ? 1 : 0,
      local: node.node === via ? 1 : 0,
      level: node.level,
    }))
    const {clusterName, clusterVersion} = world.meta
    if (clusterName === undefined) return nodes.map((node) => ({...node, ...clusterIdentity(world, node.name)}))

    const cluster = {
      type: 'cluster',
      id: 'cluster',
      name: clusterName,
      nodes: members.length,
      quorate: world.isQuorate(via) ? 1 : 0,
      version: clusterVersion ?? 1,
      ...clusterIdentity(world, clusterName),
    }
    return [cluster, ...nodes]
  },

  /** Does not reserve the VMID: two callers get the same one. The upper end of the range is excluded. */
  'GET /cluster/nextid'(call) {
    const guests = call.world.store.of('guests')
    const wanted = call.text('vmid')
    if (wanted !== undefined) {
      if (guests.has(wanted)) {
        const isReworded = isAtLeast(call.world.release, '9.3')
        paramError({vmid: isReworded ? `guest ID ${wanted} is already in use` : `VM ${wanted} already exists`})
      }

      const refusal = vmidRefusal(call.world, Number(wanted))
      return refusal === undefined ? wanted : paramError({vmid: refusal})
    }

    const {lower, retired, upper} = nextIdOption(call.world)
    for (let vmid = lower; vmid < upper; vmid++) if (!guests.has(vmid) && !retired.has(vmid)) return String(vmid)
    return die(`unable to get any free VMID in range [${lower}, ${upper}]`)
  },
}
