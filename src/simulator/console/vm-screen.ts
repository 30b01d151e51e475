import type {Call} from '../kernel/call.js'
import {die} from '../kernel/pve-error.js'
import {parseProperties} from '../qemu/config/property-string.js'
import {guestLimits} from '../views/guest-figures.js'

const BOOT_FAILURE = [
  'SeaBIOS',
  '',
  'Booting from Hard Disk...',
  'Boot failed: not a bootable disk',
  '',
  'No bootable device.  Retrying in 1 seconds.',
]

/**
 * The lines of text on a VM's screen.
 * @throws PveError if the VM is stopped, unreachable or without a display
 */
export function vmScreen({node, vmid, world}: Call): readonly string[] {
  const vm = world.store.of('guests').get(vmid)
  const display = parseProperties(String(vm?.run?.config['vga'] ?? ''), ['type']).head ?? ''
  if (!vm?.run || display === 'none' || !world.reaches(node, world.node(vm.node))) die('Failed to run vncproxy.')
  if (display.startsWith('serial')) return [`starting serial terminal on interface ${display}`]
  if (vm.run.bootFault === 'kernel-panic') return ['Kernel panic - not syncing: VFS: Unable to mount root fs']
  if (vm.run.bootFault === 'emergency-mode') return ['You are in emergency mode.', 'Press Enter for maintenance']
  if (vm.run.isBootStuck) return BOOT_FAILURE

  const {name} = guestLimits(vm)
  return [
    '[  OK  ] Reached target Local File Systems.',
    '[  OK  ] Started Journal Service.',
    '[  OK  ] Started Getty on tty1.',
    '[  OK  ] Reached target Multi-User System.',
    '',
    `Linux ${name} tty1`,
    '',
    `${name} login: _`,
  ]
}
