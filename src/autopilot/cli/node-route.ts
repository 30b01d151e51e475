import {ok, safeTry} from 'neverthrow'
import {NodeRoutes} from '../../cli/node/node-routes.js'
import type {Runtime} from '../../cli/process/runtime.js'
import type {Installation, NodeRoute} from '../core/autopilot.js'
import {isDeployedLogin} from '../platforms/proxmox/deployed.js'

/** Returns `Installation.nodeRoute`: the client's routes, or the container's own if the autopilot is deployed. */
export function nodeRouteOf(runtime: Runtime, {login, ssh}: Pick<Installation, 'login' | 'ssh'>): NodeRoute {
  return (pve, node) =>
    safeTry(async function* () {
      const routes = new NodeRoutes(runtime, pve, await ssh())
      const route = isDeployedLogin(await login()) ? routes.targetFromContainer(node) : routes.target(node)
      return ok(yield* route)
    })
}
