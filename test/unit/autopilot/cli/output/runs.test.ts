import {expect} from 'chai'
import {BACKUPS} from '../../../../../src/autopilot/cli/output/runs.js'
import {JobLab} from '../../../../helpers/autopilot/job-lab.js'

describe('the output of a backup run', () => {
  it('a warning that has a finding is printed once', async () => {
    const lab = await JobLab.create()
    lab.source().warnings = ['app.log changed while it was read']
    const {results} = await lab.night()
    const text = results.map((result) => (result.ok ? BACKUPS.done(result.value) : '')).join()
    expect(text.match(/app\.log/g)).to.have.length(1)
  })
})
