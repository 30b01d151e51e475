import {expect} from 'chai'
import {err, ok} from 'neverthrow'
import {
  nextUpgradeStep,
  quorumRisk,
  type ClusterView,
  type NodeView,
  type UpgradePhase,
} from '../../../../../src/autopilot/updates/nodes/upgrade.js'
import {failure} from '../../../../../src/domain/failure.js'

const clusterOf = (size: number, more: Partial<ClusterView> = {}): ClusterView => ({
  quorate: true,
  votes: new Map(),
  hasHa: false,
  members: Array.from({length: size}, (_, at) => ({node: `pve${at + 1}`, online: true})),
  ...more,
})
const activity = {tasks: [], guests: [], activeStorages: ['local', 'nas']}
const rules = {allowQuorumLoss: false, withoutBackups: false, shutDownBlocked: false, withLocalDisks: false}

describe('the next step of a node upgrade', () => {
  const next = (phase: UpgradePhase, view: Partial<NodeView> = {}, requested = false) =>
    nextUpgradeStep(
      {phase, rules, updates: [], storages: ['local', 'nas'], bootId: 'old'},
      {node: 'pve1', cluster: ok(clusterOf(3)), system: ok({bootId: 'old', needsRestart: true}), activity, ...view},
      requested,
    ).match(
      (step) => ('act' in step ? step.act : step.waitFor),
      ({message}) => message,
    )
  const restarted = ok({bootId: 'new', needsRestart: false})

  it('a node reboots once, and its guests return only afterwards', () => {
    expect(next('installed')).to.equal('restart')
    expect(next('restart')).to.equal('restart')
    expect(next('restart', {}, true)).to.equal('pve1 to restart')
    expect(next('restart', {system: err(failure('unreachable', ''))})).to.equal('pve1 to come back')
    expect(next('restart', {system: restarted})).to.equal('return')
  })

  it('the upgrade waits until the node has rejoined its cluster', () => {
    const members = clusterOf(3).members.map((member) => ({...member, online: member.node !== 'pve1'}))
    const wait = (view: Partial<NodeView>) => next('restart', {system: restarted, ...view})
    expect(wait({cluster: ok(clusterOf(3, {members}))})).to.equal('pve1 to join the cluster')
    expect(wait({cluster: ok(clusterOf(3, {quorate: false}))})).to.equal('the cluster to have quorum')
    expect(wait({activity: {...activity, activeStorages: ['local']}})).to.equal(
      'these storages on pve1 to become active: nas',
    )
  })

  it('a node that is up to date or has guests again has no next step', () => {
    expect(next('check', {system: restarted})).to.equal('finish')
    expect(next('check', {activity: {...activity, tasks: ['vzdump 100']}})).to.equal(
      'these tasks on pve1 to finish: vzdump 100',
    )
    expect(next('install', {activity: {...activity, guests: ['db']}})).to.contain('guests were started on pve1')
  })
})

describe('the risk of a node upgrade', () => {
  const problem = (cluster: ClusterView, allowQuorumLoss = false) =>
    quorumRisk('pve1', cluster, {allowQuorumLoss})?.message

  it('losing the quorum is allowed only for two nodes without HA', () => {
    const device = {state: 'Connected', connected: true, votes: 1}
    expect(problem(clusterOf(2))).to.equal('without pve1 the cluster has no quorum: 1 of 2 votes are left')
    expect(problem(clusterOf(2, {device}))).to.equal(undefined)
    expect(problem(clusterOf(3, {votes: new Map([['pve1', 2]])}))).to.contain('2 of 4 votes are left')
    const hint = (cluster: ClusterView) => quorumRisk('pve1', cluster, {allowQuorumLoss: false})?.hint
    expect(hint(clusterOf(2))).to.contain('pvecm qdevice setup')
    expect(hint(clusterOf(2, {device: {...device, connected: false}}))).to.match(/^Start the other nodes/)
    expect(hint(clusterOf(3, {votes: new Map([['pve1', 2]])}))).to.match(/^Start the other nodes/)
    expect(problem(clusterOf(2), true)).to.equal(undefined)
    expect(problem(clusterOf(2, {hasHa: true}), true)).to.contain('the HA watchdog would reset the other nodes')
  })
})
