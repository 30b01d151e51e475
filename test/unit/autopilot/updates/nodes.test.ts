import {expect} from 'chai'
import {AutopilotState} from '../../../../src/autopilot/core/state/state.js'
import {
  checkNoUnfinishedUpgrade,
  NodeUpgrades,
  recordUpgrade,
  type UpgradingNodes,
} from '../../../../src/autopilot/updates/nodes/runs.js'
import {memoryDatabase} from '../../../helpers/autopilot/memory-database.js'
import {StubAutopilot} from '../../../helpers/autopilot/stub-autopilot.js'
import {expectErr, expectOk} from '../../../helpers/result.js'
import {RULES, upgradeTrials} from '../../../helpers/updates/upgrade-trials.js'

describe('upgrades of random clusters', () => {
  it('random node upgrades never break the quorum, and complete after power failures', async () => {
    const {refused, stops, wrongs} = await upgradeTrials(40, 1, {deaths: 0, powerFailures: 4})
    expect(wrongs).to.deep.equal([])
    expect([stops > refused, refused > 0]).to.deep.equal([true, true])
  })

  it('killed node upgrades end like uninterrupted ones', async () => {
    const {kills, wrongs} = await upgradeTrials(20, 1, {deaths: 3, powerFailures: 0})
    expect(wrongs).to.deep.equal([])
    expect(kills).to.be.above(20)
  })

  it('only one run upgrades nodes at a time, and other runs can follow it', async () => {
    const state = new AutopilotState(await memoryDatabase(), () => 0, process.pid)
    const autopilot = new StubAutopilot({state})
    const options = {parallel: 1, signal: new AbortController().signal, nodes: {} as UpgradingNodes}
    state.lock('first', 'the nodes')
    expect(expectErr(checkNoUnfinishedUpgrade(autopilot, ['pve1'])).message).to.match(
      /^a run of the nodes is in progress: first /,
    )
    const run = recordUpgrade(autopilot, ['pve1'], RULES)
    const {results} = expectOk(await autopilot.part(NodeUpgrades).resume(run, options))
    expect(results.map((result) => (result.ok ? 'ok' : result.error.kind))).to.deep.equal(['locked'])
    expect(state.steps(run).map(({state: of}) => of)).to.deep.equal(['planned'])
  })
})
