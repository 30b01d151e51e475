import type {NodeRoute} from '../../../src/autopilot/core/autopilot.js'
import {NodeRoutes} from '../../../src/cli/node/node-routes.js'
import type {Runtime} from '../../../src/cli/process/runtime.js'

/** Reaches each node at the address that its cluster reports, without starting a program to test the route. */
export const directRoute: NodeRoute = (pve, node) => new NodeRoutes({} as Runtime, pve).targetFromContainer(node)
