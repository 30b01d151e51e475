import {guestConsoleRoutes, openSpice} from '../../console/guest-console.js'
import {placeOf} from '../../console/open-console.js'
import {withConfigLock} from '../../guest/config-lock.js'
import {checkLock} from '../../guest/guests.js'
import type {Call, Routes} from '../../kernel/call.js'
import {die} from '../../kernel/pve-error.js'
import type {GuestRecord} from '../../kernel/state.js'
import {cloudInitEntries, dump, regenerate} from '../../qemu/cloudinit.js'
import {qemuVersion} from '../../qemu/config/identity.js'
import {hidePassword} from '../../qemu/config/pending.js'
import {parseProperties} from '../../qemu/config/property-string.js'
import {requireRunning} from '../../qemu/power.js'
import {loadVm} from '../../qemu/vm.js'
import {guestLimits} from '../../views/guest-figures.js'
import {guestPoints} from '../../views/rrd.js'

const BASE = '/nodes/{node}/qemu/{vmid}'

/** Consoles and the monitor of VMs, their cloud-init data, and usage over time. */
export const qemuConsoleRoutes: Routes = {
  ...guestConsoleRoutes('qemu'),

  [`POST ${BASE}/spiceproxy`](call) {
    const guest = loadVm(call.world, call.node, call.vmid)
    requireRunning(guest)
    const display = parseProperties(String(guest.config['vga'] ?? ''), ['type']).head ?? ''
    if (!display.startsWith('qxl')) die(`VM ${call.vmid} qmp command 'query-spice' failed - got no SPICE port`)
    return openSpice(call, `VM ${call.vmid}`)
  },

  [`POST ${BASE}/monitor`](call) {
    const guest = loadVm(call.world, call.node, call.vmid)
    return guest.run ? monitor(call, guest, call.required('command')) : `ERROR: VM ${call.vmid} not running\n`
  },

  async [`PUT ${BASE}/sendkey`](call) {
    const {world, node, vmid} = call
    await withConfigLock(world, {node, vmid}, {}, () => {
      const guest = loadVm(world, node, vmid)
      if (!call.flag('skiplock')) checkLock(guest)

      requireRunning(guest)
    })
    return null
  },

  [`GET ${BASE}/cloudinit`]: (call) => cloudInitEntries(loadVm(call.world, call.node, call.vmid)),
  [`PUT ${BASE}/cloudinit`]: (call) => regenerate(call),
  [`GET ${BASE}/cloudinit/dump`](call) {
    const guest = loadVm(call.world, call.node, call.vmid)
    const config = call.has(`/vms/${call.vmid}`, 'VM.Config.Cloudinit') ? guest.config : hidePassword(guest.config)
    return dump(call.world, {...guest, config}, call.required('type'))
  },

  [`GET ${BASE}/rrddata`](call) {
    const guest = call.world.store.of('guests').get(call.vmid)
    const isHere = guest?.type === 'qemu' && guest.node === placeOf(call)
    return guestPoints(call.world, call.required('timeframe'), isHere ? guest : undefined)
  },
}

/** Runs one of a few supported commands of the QEMU monitor. */
function monitor(call: Call, guest: GuestRecord, command: string): string {
  switch (command.trim()) {
    case 'info status':
      return `VM status: ${guest.run?.paused ? 'paused' : 'running'}\r\n`
    case 'info version':
      return `${qemuVersion(call.world)}\r\n`
    case 'info name':
      return `${guestLimits(guest).name}\r\n`
    default:
      return `unknown command: '${command.trim().split(/\s+/, 1)[0]}'\r\n`
  }
}
