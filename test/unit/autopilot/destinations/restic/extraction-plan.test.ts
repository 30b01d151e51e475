import {expect} from 'chai'
import {AT_ONCE, narrowPlan, planExtraction} from '../../../../../src/autopilot/destinations/restic/extraction-plan.js'

describe('extracting a snapshot in pieces', () => {
  const pieces = ['/srv/a', '/srv/b']
  const paths = ['/srv', '/srv/a', '/srv/a/1', '/srv/a/2', '/srv/b', '/srv/b/1', '/srv/empty', '/srv/empty/inner']
  const plan = (...linked: readonly string[]) =>
    planExtraction(
      pieces,
      paths.map((path) => ({path, inode: linked.includes(path) ? '7' : undefined})),
    )

  it('also extracts the entries that are in no piece', () => {
    expect(narrowPlan(plan(), ['/srv'])).to.eql([['/srv/a'], ['/srv/b'], ['/srv/empty']])
  })

  it('extracts only the wanted files of a piece', () => {
    expect(narrowPlan(plan(), ['/srv/a/2', '/srv/b'])).to.eql([['/srv/a/2'], ['/srv/b']])
  })

  it('never separates hard links', () => {
    expect(plan('/srv/a/1', '/srv/a/2')).to.eql(plan())
    expect(plan('/srv/a/1', '/srv/b/1')).to.eql(AT_ONCE)
  })
})
