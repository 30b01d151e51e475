import {expect} from 'chai'
import {acknowledge} from '../../../../src/autopilot/backup/findings.js'
import {JobLab} from '../../../helpers/autopilot/job-lab.js'

describe('data that no service covers', () => {
  it('uncovered data is one notice that alerts again only when something new appears', async () => {
    const lab = await JobLab.create()
    const night = async (names: readonly string[] | undefined): Promise<number> => {
      const items = names?.map((name) => ({title: `volume ${name}`, line: ''}))
      lab.autopilot.drivers.uncovered = async () => [{host: 'root@nas', items}]
      await lab.night()
      return (await lab.alerts()).length
    }

    expect(await night(['a', 'b'])).to.equal(1)
    expect(lab.findings().map(({message, severity}) => `${severity}: ${message}`)).to.deep.equal([
      'notice: no service backs up volume a, volume b on root@nas',
    ])
    expect([await night(['a', 'b']), await night(undefined), await night(['b'])]).to.deep.equal([0, 0, 0])

    acknowledge(lab.autopilot, lab.findings()[0]!)
    expect([await night(['b']), lab.findings()]).to.deep.equal([0, []])
    expect([await night(['b', 'c']), lab.findingKinds()]).to.deep.equal([1, ['data-uncovered']])
    expect([await night([]), lab.findings()]).to.deep.equal([0, []])
  })
})
