import type {Guest} from '../../domain/guest.js'
import {Repository} from '../repository.js'

/** A guest and its node, which every request needs. */
export type GuestRef = Pick<Guest, 'name' | 'node' | 'type' | 'vmid'>

/** Requests to single guests: `/nodes/{node}/qemu|lxc/{vmid}/…`. */
export abstract class GuestApi extends Repository {
  /** The API path of a guest, typed as that of a VM. The caller must handle parameters that differ for containers. */
  protected at({node, type, vmid}: GuestRef) {
    const {lxc, qemu} = this.api.nodes.$(node)
    return type === 'qemu' ? qemu.$(vmid) : (lxc.$(vmid) as unknown as ReturnType<typeof qemu.$>)
  }
}
