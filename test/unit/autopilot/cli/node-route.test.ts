import {expect} from 'chai'
import {ok, okAsync} from 'neverthrow'
import {nodeRouteOf} from '../../../../src/autopilot/cli/node-route.js'
import {tokenOf} from '../../../../src/autopilot/platforms/proxmox/deployed.js'
import type {Runtime} from '../../../../src/cli/process/runtime.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import {JumpHostService} from '../../../../src/services/shell/jump-host.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectOk} from '../../../helpers/result.js'

const JUMP = {host: 'pve1.lan', user: 'root', isWindows: false}

async function routeWith(login: string) {
  const pve = new StubPve()
  const members = [{node: 'pve2', ip: '192.0.2.12', online: true}]
  pve.stub(Inventory).status.returns(okAsync({answering: 'pve1', members} as never))
  pve.stub(JumpHostService).find.resolves(ok(JUMP))
  const nodeRoute = nodeRouteOf({} as Runtime, {login: async () => login, ssh: async () => ({jump: true})})
  return expectOk(await nodeRoute(pve, 'pve2'))
}

describe("the autopilot's route to a node", () => {
  it("the autopilot uses the jump host on the owner's machine", async () => {
    expect(await routeWith('root@pam')).to.deep.equal({host: '192.0.2.12', user: 'root', jump: JUMP})
  })

  it("a deployed autopilot connects to the node's own address", async () => {
    expect(await routeWith(tokenOf('autopilot'))).to.deep.equal({host: '192.0.2.12', user: 'root'})
  })
})
