import {expect} from 'chai'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

describe('a connection that is lost during a wait', () => {
  let cluster: TestCluster

  beforeEach(async () => {
    cluster = await startCluster({speed: 200})
  })

  afterEach(() => cluster.stop())

  const QUICK = ['--poll-interval', '20ms']
  /** Drops the first requests. Each request is tried three times before it counts as failed. */
  const dropFirst = (part: string, count: number) => {
    let requested = 0
    cluster.intercept = ({method, path}) =>
      method === 'GET' && path.includes(part) && ++requested <= count ? {drop: 'before'} : undefined
  }

  const reported = (stderr: string) => stderr.split('\n').filter((line) => line.startsWith('connection '))

  it('a lost connection is reported once, and so is its return', async () => {
    dropFirst('/tasks/', 9)
    const {exitCode, stderr} = await cluster.run(['proxmox', 'vm', 'clone', 'scratch', 'copy', ...QUICK])
    expect(exitCode, stderr).to.equal(0)
    const [lost = '', ...others] = reported(stderr)
    expect(lost).to.match(/^connection lost, reconnecting: .+ connection lost before the response$/)
    expect(others).to.deep.equal(['connection restored'])
  })

  it('a lost connection is reported once for several waits, and not with --quiet', async () => {
    const stop = ['proxmox', 'lxc', 'shutdown', 'dns', 'proxy', '--no-order', ...QUICK]
    dropFirst('/tasks/', 18)
    const {stderr} = await cluster.run(stop)
    expect(reported(stderr).map((line) => line.split(',')[0])).to.deep.equal(['connection lost', 'connection restored'])
    dropFirst('/tasks/', 9)
    const quiet = await cluster.run(['proxmox', 'lxc', 'start', 'dns', '--quiet', ...QUICK])
    expect(quiet.exitCode).to.equal(0)
    expect(quiet.stderr).to.equal('')
  })

  it('a lost connection is reported on a terminal, and while waiting for a guest', async () => {
    dropFirst('/status/current', 6)
    const wait = ['proxmox', 'vm', 'wait', 'db', '--for', 'running', ...QUICK]
    const {exitCode, stderr} = await cluster.run(wait, {terminalWidth: 120})
    expect(exitCode, stderr).to.equal(0)
    expect(stderr).to.contain('connection lost, reconnecting: ').and.to.contain('connection restored')
  })

  it('an unresponsive server is reported before the connection times out', async () => {
    const {exitCode, stderr} = await cluster.run(['proxmox', 'vm', 'list'], {runtime: {sleep: () => Promise.resolve()}})
    expect(exitCode, stderr).to.equal(0)
    expect(stderr).to.contain('no response from the server for 10 seconds, still waiting')
  })

  it('a wait times out if the connection does not return', async () => {
    dropFirst('/tasks/', 1000)
    const clone = ['proxmox', 'vm', 'clone', 'scratch', 'copy', '--timeout', '3s', ...QUICK]
    const {exitCode, stderr} = await cluster.run(clone)
    expect(exitCode, stderr).to.equal(124)
    expect(reported(stderr)).to.have.length(1)
  })
})
