import {readDisk} from '../device/disks.js'
import {isDiskKey} from '../guest-config/keys.js'
import {guestArgumentFor, type Guest} from '../guest.js'
import {homelab, prose, runOn, type Prose} from '../text/advice.js'
import {shortList} from '../text/lines.js'

const MAX_DISKS = 10

interface TrimmableDisk {
  readonly guest: Guest
  readonly key: string
  /** Such a VM disk reports trimmed bytes, but frees nothing. */
  readonly lacksDiscard: boolean
}

/** The attached disks of a guest on one storage that can hold file systems. */
export function trimmableDisks(
  guest: Guest,
  config: Readonly<Record<string, unknown>>,
  storage: string,
): TrimmableDisk[] {
  return Object.entries(config)
    .filter(([key]) => isDiskKey(guest.type, key))
    .map(([key, value]) => readDisk(guest.type, key, String(value)))
    .filter((disk) => disk.storage === storage && ['disk', 'mount', 'rootfs'].includes(disk.kind))
    .map(({key, options}) => ({guest, key, lacksDiscard: guest.type === 'qemu' && options['discard'] !== 'on'}))
}

/** Sentences on how to get space back in a thin pool with these disks. Each command takes one guest as an example. */
export function trimAdvice(disks: readonly TrimmableDisk[], guests: readonly Guest[]): Prose[] {
  const name = ({guest}: TrimmableDisk) => guestArgumentFor(guest, guests)
  const advice: Prose[] = ['Deleted files keep their space until you trim their guest']

  const container = disks.find(({guest}) => guest.type === 'lxc')?.guest
  if (container !== undefined) {
    advice.push(
      prose`Trim each container on the node, for example: ${runOn('node', container.node)`pct fstrim ${container.vmid}`}`,
    )
  }

  const blocked = disks.filter(({lacksDiscard}) => lacksDiscard)
  const [first] = blocked
  if (first !== undefined) {
    const labels = blocked.map((disk) => `${disk.key} of ${name(disk)}`)
    advice.push(
      `Trimming frees nothing on disks without discard: ${shortList(labels, MAX_DISKS)}`,
      prose`Turn it on and restart the VM, for example: ${homelab`proxmox vm disk set ${name(first)} ${first.key} --discard`}`,
    )
  }

  const running = disks.filter(({guest}) => guest.type === 'qemu' && guest.status === 'running')
  const vm = running.find(({lacksDiscard}) => !lacksDiscard) ?? running[0]
  if (vm !== undefined) {
    advice.push(prose`Trim each VM, for example: ${homelab`proxmox vm agent fstrim ${name(vm)}`}`)
  }

  return advice
}
