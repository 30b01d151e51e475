import {expect} from 'chai'
import {findingsText} from '../../../../src/cli/doctor/text.js'
import {disconnected, type CheckedDiagnosis} from '../../../../src/domain/doctor/finding.js'
import {failure} from '../../../../src/domain/failure.js'
import {plain} from '../../../helpers/cli/plain.js'

const finding = (subject: string, more: Partial<CheckedDiagnosis> = {}): CheckedDiagnosis => ({
  check: 'backups',
  code: 'no-job',
  severity: 'warning',
  subject,
  message: 'no backup',
  ...more,
})

describe('findings', () => {
  const text = (findings: readonly CheckedDiagnosis[], most = 9): string[] =>
    String(findingsText(findings, most))
      .split('\n')
      .filter((line) => line !== '')

  it('identical findings without a fix share one line', () => {
    const others = [finding('x', {message: 'old'}), finding('y', {severity: 'notice'}), finding('z', {fix: 'run'})]
    const same = ['a', 'b', 'c', 'd', 'e'].map((subject) => finding(subject))
    expect(text([...same, ...others])).to.deep.equal([
      ...[
        'warning [no-job] a, b, c and 2 more: no backup',
        'warning [no-job] x: old',
        'notice [no-job] y: no backup',
        'warning [no-job] z: no backup',
      ],
      ...['  run', '7 warnings, 1 notice'],
    ])
    expect(text(same.slice(0, 4))[0]).to.equal('warning [no-job] a, b, c, d: no backup')
  })

  it('findings name a fix once, and count those that are not shown', () => {
    const fixed = ['a', 'b', 'c', 'd'].map((subject) => finding(subject, {severity: 'problem', fix: 'repair'}))
    expect(text(fixed, 2)).to.deep.equal([
      ...[
        'problem [no-job] a: no backup',
        '  repair',
        'problem [no-job] b: no backup',
        '2 more: homelab doctor --check backups',
      ],
      '4 problems',
    ])
  })

  it('a finding has its evidence on one line of its own', () => {
    const known = [finding('a', {evidence: 'searched\nnas'})]
    expect(text(known).slice(0, 2)).to.deep.equal(['warning [no-job] a: no backup', '  searched nas'])
    expect(text([])).to.deep.equal(['no problems found'])
  })

  it('a finding about the login explains how to log in again', () => {
    const fixes = (['authentication', 'certificate-changed', 'unreachable'] as const).map((kind) =>
      disconnected('https://pve1:8006', failure(kind, 'no', kind === 'unreachable' ? {hint: 'Look'} : {})),
    )
    const login = 'homelab auth login https://pve1:8006'
    const server = {code: 'server-unreachable', severity: 'problem', subject: 'server', message: 'no', unchecked: true}
    expect(plain(fixes)).to.deep.equal([
      {...server, fix: login},
      {...server, fix: login},
      {...server, evidence: 'Look'},
    ])
  })
})
