import {guestConsoleRoutes, openSpice} from '../../console/guest-console.js'
import {placeOf} from '../../console/open-console.js'
import {loadGuest} from '../../guest/guests.js'
import type {Routes} from '../../kernel/call.js'
import {guestPoints} from '../../views/rrd.js'

const PATH = '/nodes/{node}/lxc/{vmid}'

/** Consoles of containers, and their usage over time. */
export const lxcConsoleRoutes: Routes = {
  ...guestConsoleRoutes('lxc'),

  [`POST ${PATH}/spiceproxy`](call) {
    loadGuest(call.world, 'lxc', call.node, call.vmid)
    return openSpice(call, `CT ${call.vmid}`)
  },

  [`GET ${PATH}/rrddata`](call) {
    const guest = call.world.store.of('guests').get(call.vmid)
    const isHere = guest?.type === 'lxc' && guest.node === placeOf(call)
    return guestPoints(call.world, call.required('timeframe'), isHere ? guest : undefined)
  },
}
