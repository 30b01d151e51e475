import fs from 'node:fs'
import type {AuditFacts} from '../../../domain/audit/facts.js'
import {defined} from '../../../domain/defined.js'
import {currentTests} from '../../../domain/restore-test/recorded.js'
import type {BackupTest} from '../../../domain/restore-test/result.js'
import {BackupAuditService} from '../../../services/audit/audit.js'
import {waiversOf} from '../../backup/audit/waivers.js'
import {newestComponents} from '../../backup/unsaved-parts.js'
import type {Autopilot} from '../../core/autopilot.js'

/**
 * Returns the HTML report with every Proxmox guest's last test, or undefined if there is no cluster. If the cluster does
 * not answer, the report has only the guests with a recorded test.
 */
export async function testReport(autopilot: Autopilot): Promise<string | undefined> {
  const {installation, signal, testRecord} = autopilot
  if (testRecord === undefined) return undefined

  const recorded = testRecord.list()
  const ignore = (await installation.auditIgnore?.()) ?? []
  const waivers = async (facts: AuditFacts) =>
    waiversOf(autopilot.settings, facts, (service) => newestComponents(autopilot, service))
  const audit = await (
    await autopilot.cluster()
  ).asyncAndThen((pve) => pve.service(BackupAuditService).audit({ignore, signal, tests: recorded, waivers}))
  const guests = audit.map((report) => report.guests).unwrapOr(undefined)
  // The audit leaves out the tests of deleted guests, and of earlier guests with the same VMID.
  const isShown = ({result, testedAt, vmid}: BackupTest): boolean =>
    guests?.some((guest) => guest.vmid === vmid && (result === 'skipped' || guest.lastTest?.testedAt === testedAt)) ??
    true
  const tests = currentTests(recorded.filter(isShown)).map((test) => {
    const file = testRecord.screenshotFile(test)
    return file === undefined ? test : {...test, screenshot: fs.readFileSync(file)}
  })
  return installation.renderTestReport?.(tests, defined({guests}))
}
