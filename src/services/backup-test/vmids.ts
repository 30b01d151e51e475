import {err, ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {freeVmid, type VmidSpan} from '../../domain/guest/vmid.js'
import {isVmidForbidden, isVmidRetired, isVmidTaken} from '../../repositories/failure.js'
import {DeleteService} from '../guest/delete.js'
import {Service} from '../service.js'

/** Chooses the VMIDs of test guests. */
export class TestVmidService extends Service {
  /**
   * Returns the lowest VMID that has neither a guest nor disks on the node's storages. Reusing a few VMIDs matters,
   * because Proxmox VE 9 keeps a statistics file of 1.3 MB for each forever. Fails with `refused` if none is free.
   * @param reserved VMIDs to skip; the result and the unusable VMIDs are added
   */
  async reserve(span: VmidSpan, node: string, reserved: Set<number>): Promise<Result<number, Failure>> {
    const {first, last} = span
    let start = first
    for (;;) {
      const vmid = freeVmid({first: start, last}, reserved) ?? freeVmid(span, reserved)
      if (vmid === undefined) return fail('refused', `no VMID from ${first} to ${last} is free`)

      reserved.add(vmid)

      const checked = await this.cluster.checkNewVmid(vmid)
      if (checked.isOk()) {
        // The restore would add such disks to the test guest, and they would be deleted with it.
        const disks = await this.pve.service(DeleteService).unreferenced({node, vmid})
        if (disks.isErr()) return err(disks.error)
        if (disks.value.length === 0) return ok(vmid)
      } else if (isVmidRetired(checked.error)) {
        // The datacenter forbids reuse. Counting up would take one request for each earlier test.
        start = first + Math.floor(this.clock.random() * (last - first))
      } else if (isVmidForbidden(checked.error)) {
        // The refusal of the restore explains which range to allow.
        return ok(vmid)
      } else if (!isVmidTaken(checked.error)) {
        return err(checked.error)
      }
    }
  }
}
