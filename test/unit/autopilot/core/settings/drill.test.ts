import {expect} from 'chai'
import {drillReport, drillText, inDependencyOrder, stepNames} from '../../../../../src/autopilot/core/settings/drill.js'

const service = (name: string, ...dependsOn: string[]) => ({name, dependsOn})

describe('drills', () => {
  it('a drill restores dependencies first, and each service once', () => {
    const services = [service('shop', 'db', 'cache'), service('db', 'dns'), service('cache', 'dns'), service('dns')]
    expect(inDependencyOrder(['shop'], services)).to.deep.equal(['dns', 'db', 'cache', 'shop'])
    expect(inDependencyOrder(['cache', 'shop'], services)).to.deep.equal(['dns', 'cache', 'db', 'shop'])
    expect(inDependencyOrder(['a'], [service('a', 'b'), service('b', 'a')])).to.deep.equal(['b', 'a'])
  })

  it('a drill numbers its manual steps, and lists each service once', () => {
    const steps = ['Find the disk', {restore: ['dns', 'db']}, 'Call Ann', {restore: ['dns', 'shop']}]
    expect(stepNames({name: 'fire', steps})).to.deep.equal(['1. Find the disk', 'dns', 'db', '2. Call Ann', 'shop'])
  })

  it('a finding cannot inject Markdown into a drill report', () => {
    const report = drillReport({name: 'fire', targetMs: 600_000}, '2027-01-06T12:00:00.000Z', [
      {step: '1. Find the disk', outcome: 'ok', seconds: 400, finding: 'in the *cellar*'},
      {step: 'db', outcome: 'failed', seconds: 260, finding: 'check: a|b\n<script>'},
      {step: 'shop', outcome: 'ok', seconds: 50, phases: {restore: 40, boot: 10, start: 0}},
      {step: '2. Call Ann', outcome: 'open'},
    ])
    expect(drillText(report, 'Wednesday')).to.equal(`# Drill: fire

Wednesday: **not finished**, **1 of 4 steps failed**. It took 11m 50s, **more than the time limit of 10m**.

| step | result | time |
| --- | --- | --- |
| 1. Find the disk | ok | 6m 40s |
| db | **failed** | 4m 20s |
| shop | ok | 50s (restore 40s, boot 10s) |
| 2. Call Ann | not done |  |

## Findings

- 1. Find the disk: in the \\*cellar\\*
- db: check: a\\|b \\<script\\>`)
  })

  it('a drill report ends with the hints, which cannot leave their code block', () => {
    const report = drillReport({name: 'fire'}, '', [{step: 'db', outcome: 'failed', hint: 'Run: a | b\n# c\r<p>'}])
    const [, section] = drillText(report, 'Wednesday').split('\n\n## Next steps\n\n')
    expect(section).to.equal('### db\n\n    Run: a | b\n    # c\n    <p>')
  })

  it('a successful drill has a short report', () => {
    const step = {step: 'db', outcome: 'ok', seconds: 600} as const
    const text = (finding?: string) =>
      drillText(
        drillReport({name: 'fire', targetMs: 600_000}, '2027-01-06T12:00:00.000Z', [
          {...step, ...(finding !== undefined && {finding})},
        ]),
        'Wednesday',
      )
    expect(text())
      .to.match(/^Wednesday: no step failed. It took 10m of 10m.$/m)
      .and.not.to.contain('Findings')
    expect(text('slow disk')).to.match(/\n\n## Findings\n\n- db: slow disk$/)
  })
})
