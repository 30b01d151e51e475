import {expect} from 'chai'
import {ok} from 'neverthrow'
import {ProgramInstaller} from '../../../../src/autopilot/updates/installer.js'
import {expectOk} from '../../../helpers/result.js'
import {FakeClock} from '../../../helpers/time/fake-clock.js'

describe('the restarts of a systemd unit during an update', () => {
  /**
   * Returns the problem at each check after an update.
   * @param before the unit's counter at each reading before the update
   * @param startedAt its last start. The clock is at noon.
   */
  async function problems(before: readonly number[], after: readonly number[], startedAt = '08:00:00') {
    let counters = [...before]
    const execute = async (script: string) => {
      if (script.includes('list-units')) return ok('app.service loaded active running The application')
      return ok(`Id=app.service\nNRestarts=${counters.shift()}\nActiveEnterTimestamp=Fri 2027-01-01 ${startedAt} UTC`)
    }

    const clock = new FakeClock(Date.UTC(2027, 0, 1, 12))
    const installer = new ProgramInstaller(execute, {strategy: 'apt'}, 'box', clock, undefined)
    const baseline = expectOk(await installer.baseline())
    counters = [...after]
    const found: string[] = []
    while (found.length < after.length) {
      const probed = await installer.probe(baseline)
      found.push(probed.isOk() ? '' : probed.error.message)
    }

    return found
  }

  const LOOP = 'app.service keeps restarting'

  it('a unit that is active at every check fails from its second restart', async () =>
    expect(await problems([0], [0, 1, 3, 4])).to.deep.equal(['', '', LOOP, LOOP]))

  it('a unit that settles, or whose counter is reset, passes again', async () =>
    expect(await problems([0], [0, 2, 2, 0])).to.deep.equal(['', LOOP, '', '']))

  it('restarts from hours ago excuse nothing', async () =>
    expect(await problems([9], [0, 2])).to.deep.equal(['', LOOP]))

  it('one recent restart excuses nothing', async () =>
    expect(await problems([1, 1], [1, 3], '11:59:00')).to.deep.equal(['', LOOP]))

  it('a unit that kept restarting before the update does not fail it', async () => {
    expect(await problems([40, 40], [41, 45], '11:59:30')).to.deep.equal(['', ''])
    expect(await problems([1, 4], [5, 9], '11:59:59')).to.deep.equal(['', ''])
  })
})
