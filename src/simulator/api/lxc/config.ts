import {withConfigLock} from '../../guest/config-lock.js'
import {configDigest, loadGuest} from '../../guest/guests.js'
import {nextConfig, pendingList} from '../../guest/pending.js'
import {snapshotOf} from '../../guest/snapshots.js'
import type {Call, Routes} from '../../kernel/call.js'
import type {Json} from '../../kernel/pve-error.js'
import type {GuestRecord} from '../../kernel/state.js'
import {checkReadAccess} from '../../lxc/access.js'
import {shownOptions} from '../../lxc/options.js'
import {updateContainer} from '../../lxc/update.js'

const PATH = '/nodes/{node}/lxc/{vmid}'

export const lxcConfigRoutes: Routes = {
  [`GET ${PATH}/config`]: readConfig,

  /** Only synchronous: there is no POST. */
  async [`PUT ${PATH}/config`](call) {
    const {world, node, vmid} = call
    await withConfigLock(world, {type: 'lxc', node, vmid}, {}, () => updateContainer(call))
    return null
  },

  [`GET ${PATH}/pending`](call) {
    const {world, node, vmid} = call
    const entries = pendingList(world, loadGuest(world, 'lxc', node, vmid), shownOptions)
    const keys = entries.map(({key}) => key)
    checkReadAccess(call, keys)
    return entries
  },
}

/** The configuration after the next start; with `current` the present one, with `snapshot` that of a snapshot. */
function readConfig(call: Call): Json {
  const {world, node, vmid} = call
  const guest = loadGuest(world, 'lxc', node, vmid)
  const config = requestedConfig(call, guest)
  checkReadAccess(call, Object.keys(config))
  return {...shownOptions(config), digest: configDigest(world, guest)}
}

function requestedConfig(call: Call, guest: GuestRecord) {
  const snapshot = call.text('snapshot')
  if (snapshot !== undefined) return snapshotOf(guest, snapshot).config
  return call.flag('current') ? guest.config : nextConfig(guest)
}
