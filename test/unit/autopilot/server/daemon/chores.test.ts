import {expect} from 'chai'
import sinon from 'sinon'
import {Chores} from '../../../../../src/autopilot/server/daemon/chores.js'
import type {Order, WorkerEnd} from '../../../../../src/autopilot/server/daemon/execute.js'
import {DEFAULTS} from '../../../../helpers/autopilot/autopilot-settings.js'
import {memoryDatabase} from '../../../../helpers/autopilot/memory-database.js'
import {StubAutopilot} from '../../../../helpers/autopilot/stub-autopilot.js'

describe("the daemon's chores", () => {
  const {signal} = new AbortController()
  let workers: {readonly order: Order; end(): void}[]
  let chores: Chores

  beforeEach(async () => {
    const settings = {...DEFAULTS, services: [], backup: {...DEFAULTS.backup, root: '/mnt/share'}}
    const autopilot = new StubAutopilot({settings, database: await memoryDatabase()})
    sinon.stub(autopilot.state, 'isTemporary').value(false)
    workers = []
    const inWorker = (order: Order) =>
      new Promise<WorkerEnd>((resolve) => void workers.push({order, end: () => resolve({type: 'ended'})}))
    chores = new Chores(autopilot, () => {}, inWorker)
  })
  afterEach(() => sinon.restore())

  it('a scan that hangs in its worker is followed by one that only lists, and by no more', () => {
    for (let round = 0; round < 4; round++) void chores.scan('primary', true, signal)

    expect(workers.map(({order}) => order)).to.deep.equal([
      {kind: 'scan', scope: 'primary', verifies: true},
      {kind: 'scan', scope: 'primary', verifies: false},
    ])
  })

  it('two exports that are due together take turns', async () => {
    const [first] = [chores.export(signal), chores.export(signal)]
    await new Promise(setImmediate)
    expect(workers).to.have.length(1)

    workers[0]!.end()
    await first
    await new Promise(setImmediate)
    expect(workers).to.have.length(2)
  })
})
