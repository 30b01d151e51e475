import {expect} from 'chai'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

const BUSY = {answer: {status: 596, reason: 'Connection timed out', body: ''}}

describe('a failed read after a write', () => {
  let cluster: TestCluster

  beforeEach(async () => {
    cluster = await startCluster()
  })
  afterEach(() => cluster.stop())

  const run = (line: string) => cluster.run(['proxmox', ...line.split(' '), '--json'])

  it('each of several targets reports only its own work after a failed read', async () => {
    const written = new Set<string>()
    cluster.intercept = ({method, path}) => {
      if (method !== 'GET') written.add(path)
      return method === 'GET' && written.has(path) ? BUSY : undefined
    }

    const {exitCode, json} = await run('snapshot create db git clean')
    expect(exitCode).to.equal(3)
    const [db, git] = json().results
    expect(db.error.details.completed).to.deep.equal(['snapshot clean of db (VM 100)'])
    expect(git.error.message).to.match(/Already done: snapshot clean of git \(VM 101\)$/)
    expect(git.error.hint).to.contain('snapshot list 101')
  })

  it('a task whose status cannot be read is reported as started, and not as done', async () => {
    const broken = {answer: {status: 500, reason: 'broken', body: ''}}
    cluster.intercept = ({path}) => (path.includes('/tasks/') ? broken : undefined)
    const {error} = (await run('snapshot create git clean')).json()
    expect(error.message).to.contain('Already started: snapshot clean').and.not.to.contain('done')
    expect(error.hint).to.contain('task wait')
  })
})
