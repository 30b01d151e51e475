import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'

const BUSY = {answer: {status: 596, reason: 'Connection timed out', body: ''}}

describe('a failed read after a write', () => {
  const homelab = useHomelab()

  it('each of several targets reports only its own work after a failed read', async () => {
    const written = new Set<string>()
    homelab.cluster.intercept = ({method, path}) => {
      if (method !== 'GET') written.add(path)
      return method === 'GET' && written.has(path) ? BUSY : undefined
    }

    const [db, git] = (await homelab.json('snapshot create db git clean', {exitCode: 3})).results
    expect(db.error.details.completed).to.deep.equal(['snapshot clean of db (VM 100)'])
    expect(git.error.message).to.match(/Already done: snapshot clean of git \(VM 101\)$/)
    expect(git.error.hint).to.contain('snapshot list 101')
  })

  it('a task whose status cannot be read is reported as started, and not as done', async () => {
    const broken = {answer: {status: 500, reason: 'broken', body: ''}}
    homelab.cluster.intercept = ({path}) => (path.includes('/tasks/') ? broken : undefined)
    const {error} = await homelab.json('snapshot create git clean', {exitCode: 1})
    expect(error.message).to.contain('Already started: snapshot clean').and.not.to.contain('done')
    expect(error.hint).to.contain('task wait')
  })
})
