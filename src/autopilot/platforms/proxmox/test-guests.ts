import {isDiskKey} from '../../../domain/guest-config/keys.js'
import type {Guest} from '../../../domain/guest.js'
import {identityOf} from '../../../domain/guest/identity.js'
import type {VmidSpan} from '../../../domain/guest/vmid.js'
import {isOnline} from '../../../domain/restore-test/isolation.js'
import {RESTORE_TASKS, testRunOf} from '../../../domain/restore-test/test-guest.js'
import {GuestRepository} from '../../../repositories/guest/guests.js'
import type {Pve} from '../../../repositories/pve.js'
import {TaskListService} from '../../../services/task/list.js'
import {type KnownGuest} from '../../core/settings/known-guest.js'

const MAX_TASKS = 1000

/**
 * Removes the temporary guests of restore tests from a list of guests. A test tag alone is not enough to remove a
 * guest, because another user could put that tag on a real one. Also removes a restored copy, until the user connects
 * its network or lets it start at boot.
 * @param vmids the VMID range reserved for test guests
 * @param backedUp guests that already have backups; these are never removed
 * @param isNew true for a guest that has appeared since the set-up; only such a guest can be a copy
 */
export async function withoutTestGuests(
  pve: Pve,
  guests: readonly Guest[],
  vmids: VmidSpan,
  backedUp: readonly KnownGuest[] = [],
  isNew: (guest: Guest) => boolean = () => false,
): Promise<Guest[]> {
  const isTestGuest = async (guest: Guest): Promise<boolean> => {
    const {lock, tags, type, vmid} = guest
    const isReserved = vmid >= vmids.first && vmid <= vmids.last
    const isTagged = testRunOf(tags) !== undefined
    if (!isReserved && !isTagged && !isNew(guest) && lock !== 'create') return false

    const known = backedUp.filter((entry) => entry.vmid === vmid && entry.type === type)
    const read = await pve.repository(GuestRepository).config(guest)
    if (read.isErr()) return isReserved && known.length === 0 && (isTagged || guest.status === 'unknown')

    const config = read.value
    if (known.some(({identity}) => !identity || identity === identityOf(type, config))) return false

    // A guest without disks may be one that a restore test is still creating and has not tagged yet. A wrong guess is
    // harmless, because such a guest has nothing to back up.
    const isEmpty = !Object.keys(config).some((key) => isDiskKey(type, key))
    if (isEmpty && (isReserved || lock === 'create')) return true
    if (isOnline(config)) return false

    const isCopy = isNew(guest) && config['net0'] !== undefined && Number(config['onboot']) !== 1
    return (isTagged && isReserved) || ((isTagged || isCopy) && (await wasRestored(pve, guest)))
  }

  const others: Guest[] = []
  for (const guest of guests) if (!(await isTestGuest(guest))) others.push(guest)
  return others
}

/**
 * True if the node's task history shows a restore to this VMID. Used to confirm that a guest tagged as a restore test
 * really is one, because even a low-privileged user could put that tag on a real guest.
 */
async function wasRestored(pve: Pve, {node, type, vmid}: Guest): Promise<boolean> {
  const query = {nodes: [node], guest: String(vmid), type: RESTORE_TASKS[type], states: [], limit: MAX_TASKS}
  const listed = await pve.service(TaskListService).list(query)
  return listed.isOk() && listed.value.tasks.length > 0
}
