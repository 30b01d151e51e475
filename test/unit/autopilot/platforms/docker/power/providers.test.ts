import {expect} from 'chai'
import type {Container} from '../../../../../../src/autopilot/platforms/docker/compose/types.js'
import {
  checkReplaceable,
  startOrder,
  strandedUsers,
} from '../../../../../../src/autopilot/platforms/docker/power/providers.js'
import {affectedByStop, stopObstacle} from '../../../../../../src/autopilot/platforms/docker/power/stop-start.js'
import {expectErr, expectOk} from '../../../../../helpers/result.js'

function container(name: string, fields: Partial<Container> = {}): Container {
  const state = {status: 'running', exitCode: 0, restarts: true, startedAt: '2026-01-01T10:00:00.000000001Z'}
  return {id: `${name}-id`, name, image: 'sha256:1', imageName: 'app', mounts: [], labels: {}, ...state, ...fields}
}

function member(name: string, needed = '', fields: Partial<Container> = {}): Container {
  return container(name, {project: 'app', service: name, labels: {'com.docker.compose.depends_on': needed}, ...fields})
}

const names = (containers: readonly Container[]): string[] => containers.map(({name}) => name)
const order = (...containers: Container[]): string[][] => startOrder(containers).map((group) => names(group))

describe('containers that use the network of another', () => {
  const vpn = member('vpn')
  const loader = container('loader', {providers: ['vpn-id']})
  const indexer = container('indexer', {providers: ['loader']})

  it('starts providers and dependencies first, whichever is older', () => {
    expect(order(vpn, indexer, loader)).to.deep.equal([['vpn'], ['loader'], ['indexer']])
    expect(order(member('db'), member('cache'), member('web', 'db:service_healthy:false'))).to.deep.equal([
      ['cache', 'db'],
      ['web'],
    ])
  })

  it('lets a provider win over labels that describe a cycle', () => {
    expect(order(member('vpn', 'web'), member('web', 'vpn', {providers: ['vpn-id']}))).to.deep.equal([['vpn'], ['web']])
  })

  it('starts the containers that a project has created itself from the oldest to the newest', () => {
    const created = ['web', 'db'].map((name) => container(name, {project: 'app'}))
    expect(order(...created, member('master'))).to.deep.equal([['master'], ['db'], ['web']])
  })

  it('stops the running users of a provider, also indirect ones, and nothing else', () => {
    const idle = container('idle', {providers: ['vpn-id'], status: 'exited'})
    const all = [indexer, loader, idle, vpn, container('other')]
    expect(names(affectedByStop([vpn], all))).to.deep.equal(['indexer', 'loader', 'vpn'])
    expect(names(affectedByStop([loader], all))).to.deep.equal(['indexer', 'loader'])
  })

  it('refuses a stop that would delete a user', () => {
    const shell = container('shell', {providers: ['vpn-id'], isAutoRemoved: true})
    expect(stopObstacle([vpn], [shell, vpn], {host: undefined})?.message).to.contain('shell uses the network')
    expect(stopObstacle([vpn], [loader, vpn], {host: undefined})).to.equal(undefined)
  })

  it('refuses to replace the provider of another project, even of a stopped container', () => {
    const all = [{...loader, status: 'exited'}, vpn]
    expect(expectErr(checkReplaceable([vpn], [vpn], all)).message).to.contain('loader would be cut off')
    expectOk(checkReplaceable([vpn], all, all))
  })

  it('finds the users that were cut off by a restart of their provider', () => {
    const restarted = {...vpn, startedAt: '2026-01-01T11:00:00Z'}
    expect(names(strandedUsers([restarted], [loader, restarted]))).to.deep.equal(['loader'])
    expect(strandedUsers([vpn], [loader, vpn])).to.deep.equal([])
  })
})
