import {expect} from 'chai'
import {headlineOf, reportRows} from '../../../../src/cli/backup-test/report-rows.js'
import {auditReport} from '../../../../src/domain/audit/report.js'
import {NO_BACKUP, type BackupTest} from '../../../../src/domain/restore-test/result.js'
import {auditFacts, backup, CONFIG, type Scenario} from '../../../helpers/backup/audit-facts.js'
import {backupTest} from '../../../helpers/backup/backup-tests.js'

describe('the rows of the backup test report', () => {
  const stateOf = (test: BackupTest | undefined, scenario?: Scenario) =>
    reportRows(test ? [test] : [], scenario ? auditReport(auditFacts(scenario)).guests : [])[0]?.state

  it('a test alone shows a missing backup and a missing disk', () => {
    expect(stateOf(backupTest({result: 'skipped', reason: NO_BACKUP}))).to.equal('no backup')
    expect(stateOf(backupTest({result: 'skipped', reason: 'no privilege'}))).to.equal('skipped')
    expect(stateOf(backupTest({leftOut: ['scsi1']}))).to.equal('data left out')
  })

  it('the audit overrules a test that booted', () => {
    const config = {...CONFIG, scsi1: 'tank:vm-100-disk-1,backup=0'}
    expect(stateOf(backupTest(), {})).to.equal('booted')
    expect(stateOf(backupTest(), {backups: []})).to.equal('no backup')
    expect(stateOf(backupTest(), {backups: [backup(10, {verified: false}), backup(34)]})).to.equal('backup problem')
    expect(stateOf(backupTest(), {config})).to.equal('backup problem')
  })

  it('the row of a guest that booted names the warnings of its test', () => {
    const test = backupTest({reason: 'systemd is running', warnings: ['postgresql.service failed']})
    expect(reportRows([test], [])[0]?.detail).to.equal('systemd is running; postgresql.service failed')
  })

  it('a guest without a test has a row', () => {
    expect(stateOf(undefined, {})).to.equal('not tested')
    expect(stateOf(undefined, {jobs: [{exclude: [100]}], backups: []})).to.equal('excluded')
  })

  it('the headline counts guests as a person would', () => {
    const headline = (...vmids: number[]) =>
      headlineOf(
        reportRows(
          vmids.map((vmid) => backupTest({vmid})),
          [],
        ),
      )
    expect(headline(1, 1)).to.equal('web booted from backup')
    expect(headline(1, 2)).to.equal('Both guests booted from backup')
    expect(headline(1, 2, 3)).to.equal('All 3 guests booted from backup')
  })
})
