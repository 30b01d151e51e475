import {expect} from 'chai'
import {inspectWarnings} from '../../../../../src/autopilot/backup/changes/warnings.js'

describe('notices about backup warnings', () => {
  it("a destination's own warning keeps its whole cause, and has its own advice", () => {
    const warning = `could not transfer only the changed files: ${'/folder'.repeat(30)} is too small`
    const remedies = new Map([[warning, 'Set backup.work_folder']])
    const input = {service: 'photos', now: 0, warnings: [warning], remedies, findings: [], seen: {}}
    const [notice] = inspectWarnings(input).findings
    expect(notice!.message).to.contain(warning)
    expect(String(notice!.advice)).to.contain('Set backup.work_folder, then run')
  })
})
