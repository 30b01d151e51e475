import {expect} from 'chai'
import {startSimulator, type Simulator} from '../../../src/simulator/start-simulator.js'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'

const NODES = ['pve1', 'pve2', 'pve3']

describe('a simulator whose nodes are all off', () => {
  let folder: ConfigFolder
  let simulator: Simulator

  beforeEach(async () => {
    folder = new ConfigFolder()
    simulator = await startSimulator({directory: folder.path})
    for (const node of NODES) await simulator.powerOff(node)
  })
  afterEach(async () => {
    await simulator.stop()
    folder.remove()
  })

  it('boots them at its next start', async () => {
    await simulator.stop()
    simulator = await startSimulator({directory: folder.path})
    expect([simulator.resumed, Object.keys(simulator.urls)]).to.deep.equal([true, NODES])
  })

  it('can be reset', async () => {
    await simulator.reset()
    expect(Object.keys(simulator.urls)).to.have.members(NODES)
  })
})
