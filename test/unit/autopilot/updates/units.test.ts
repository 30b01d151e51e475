import {expect} from 'chai'
import {checkUnits, unitBaseline} from '../../../../src/autopilot/updates/units.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const BEFORE = `nginx.service loaded active running A web server
stack.service loaded active exited A Compose project
broken.service loaded failed failed Has never worked
apt-daily.service loaded inactive dead Daily apt download activities
container-getty@1.service loaded active running Container Getty on /dev/tty1`

describe('systemd units after an update', () => {
  const check = (after: string) => checkUnits(after, expectOk(unitBaseline(BEFORE)))

  it('a unit that ran before and has failed now fails the update', () => {
    const failed = expectErr(check('● nginx.service loaded failed failed x\nstack.service loaded failed failed x'))
    expect(failed).to.include({message: 'nginx.service has failed, stack.service has failed', isDoubtful: false})
  })

  it('a unit that waits for its restart must be seen again', () => {
    const failed = expectErr(check('nginx.service loaded activating auto-restart x'))
    expect(failed).to.include({message: 'nginx.service keeps restarting', isDoubtful: true})
  })

  it('unknown or missing output of systemctl is not taken for healthy units', () => {
    expect(expectOk(unitBaseline(''))).to.deep.equal({running: []})
    expectErr(unitBaseline('[{"unit":"nginx.service"}]'))
    expect(expectErr(check(''))).to.include({isDoubtful: true})
  })

  it('units that did not run before, and terminals, do not fail an update', () => {
    expectOk(check(BEFORE))
    expectOk(check('apt-daily.service loaded failed failed x\ncontainer-getty@1.service loaded failed failed x'))
  })
})
