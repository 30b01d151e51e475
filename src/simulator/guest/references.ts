import type {World} from '../kernel/world.js'
import type {GuestType} from './guests.js'

/** Adds a guest to a pool, unless it is already a member or the pool was deleted. */
export function addToPool({store}: World, poolid: string, vmid: number): void {
  const pool = store.of('pools').get(poolid)
  if (pool && !pool.vms.includes(vmid)) store.of('pools').update(poolid, {vms: [...pool.vms, vmid]})
}

/** Adds a guest to a pool, and removes it from its previous one. */
export function moveToPool(world: World, poolid: string, vmid: number): void {
  removeFromPools(world, vmid)
  addToPool(world, poolid, vmid)
}

/** Removes the guest's ACL entries, pool membership and firewall. */
export function removeAccess(world: World, type: GuestType, vmid: number): void {
  const acl = world.store.of('acl')
  for (const [key, {path}] of [...acl.entries()]) if (path === `/vms/${vmid}`) acl.delete(key)

  removeFromPools(world, vmid)
  world.store.of('firewall').delete(`${type}/${vmid}`)
}

export function copyFirewall({store}: World, type: GuestType, from: number, to: number): void {
  const rules = store.of('firewall').get(`${type}/${from}`)
  if (rules) store.of('firewall').put(`${type}/${to}`, rules)
}

function removeFromPools({store}: World, vmid: number): void {
  for (const {poolid, vms} of [...store.of('pools').values()]) {
    if (vms.includes(vmid)) store.of('pools').update(poolid, {vms: vms.filter((member) => member !== vmid)})
  }
}
