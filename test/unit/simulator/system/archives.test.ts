import {expect} from 'chai'
import {nodeCommand, type NodeCommand} from '../../../../src/domain/shell/node-commands.js'
import {nodeMachine} from '../../../../src/simulator/system/machines.js'
import {openApiWorld, type ApiWorld} from '../../../helpers/proxmox/api-world.js'

describe('compressed uploads to a simulated node', () => {
  const VOLUME = 'nas:backup/vzdump-lxc-777-2026_01_31-03_30_00.tar.zst'
  let api: ApiWorld
  const run = (command: NodeCommand) => nodeMachine(api.world, 'pve1').run(command, () => 'data').exitCode
  const start = () => run(nodeCommand('startCompressedUpload', VOLUME))
  const finish = () => run(nodeCommand('finishUpload', VOLUME))
  const listed = () => api.call('GET', '/nodes/pve1/storage/nas/content', {vmid: 777})

  beforeEach(() => {
    api = openApiWorld('demo')
  })
  afterEach(() => api.close())

  it('an upload is listed only when it is finished, and never replaces a backup', async () => {
    expect(start()).to.equal(0)
    expect(await listed()).to.deep.equal([])
    expect(finish()).to.equal(0)
    expect((await listed())[0]).to.include({volid: VOLUME, format: 'tar.zst'})
    expect([start(), finish()]).to.deep.equal([0, 1])
  })

  it('a dropped upload cannot be finished', () => {
    expect([start(), run(nodeCommand('dropUpload', VOLUME)), finish()]).to.deep.equal([0, 0, 1])
  })
})
