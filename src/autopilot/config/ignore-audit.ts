import {ok, type Result, type ResultAsync} from 'neverthrow'
import type {ContextSettings} from '../../config/configuration.js'
import {addAuditIgnore} from '../../config/contexts.js'
import type {AppEnvironment} from '../../config/locations.js'
import {ignoreRuleText, ruleFor} from '../../domain/audit/ignore.js'
import {fail, type Failure} from '../../domain/failure.js'
import {homelab, prose, sentences} from '../../domain/text/advice.js'
import {adviceFor, isIgnorableAudit} from '../backup/catalog/findings.js'
import type {Autopilot} from '../core/autopilot.js'
import type {StoredFinding} from '../core/state/catalog-records.js'
import {findingSubject} from '../problems/subject.js'
import {inline} from './draft.js'

/**
 * Returns the entries for `audit.ignore` that declare a finding of the backup audit intended: one `CODE:VMID:REASON` for
 * each fault, so that another guest or another reason is still reported. Fails with `refused` if the finding means that
 * backups are not made.
 */
export function auditEntries(finding: StoredFinding): Result<readonly string[], Failure> {
  if (!isIgnorableAudit(finding)) {
    return fail('refused', `finding ${finding.id} cannot be ignored, because no backups are made: ${finding.message}`, {
      hint: sentences(...adviceFor(finding)),
    })
  }

  const faults = finding.audit?.faults ?? []
  const entries = faults.map((fault) => ignoreRuleText(ruleFor(fault, fault.vmid?.toString())))
  if (finding.guestDisk !== undefined) {
    const {mountpoint, vmid} = finding.guestDisk
    entries.push(ignoreRuleText({code: 'guest-disk-full', guest: String(vmid), reason: mountpoint}))
  }

  return ok(entries)
}

/** Returns the context that gets the entries. Fails with `refused` if it is not in the user's own config file. */
export function editableContext(
  {file, name, project}: Pick<ContextSettings, 'file' | 'name' | 'project'>,
  entries: readonly string[],
): Result<{readonly file: string; readonly name: string}, Failure> {
  const byHand = `Add ${inline(entries)} to audit.ignore of your context`
  // A change would end the approval of a project file.
  if (project) return fail('refused', `the context ${name} comes from the project file ${file}`, {hint: byHand})
  if (file === undefined) {
    return fail('refused', 'the connection comes from environment variables, so it has no config file', {
      hint: prose`To save it as a context: ${homelab`auth login`}`,
    })
  }

  return ok({file, name})
}

/** Describes the change, e.g. with the verb `would add`. */
export function describeAuditEntries(
  verb: string,
  {file, name}: {readonly file: string; readonly name: string},
  entries: readonly string[],
): string {
  return [
    `${verb} to audit.ignore of the context ${name} in ${file}:`,
    ...entries.map((entry) => `  ${inline(entry)}`),
    'Another guest or another reason will still be reported.',
  ].join('\n')
}

/** Adds the entries to the context. Fails like `editConfiguration`. */
export function saveAuditEntries(
  environment: AppEnvironment,
  context: {readonly file: string; readonly name: string},
  entries: readonly string[],
): ResultAsync<void, Failure> {
  return addAuditIgnore(environment, context, entries)
}

/** Closes an ignored finding without an all-clear. */
export function closeIgnored(autopilot: Autopilot, finding: StoredFinding): void {
  autopilot.state.transaction(() => {
    autopilot.catalog.forgetFinding(finding)
    autopilot.ledger.report([findingSubject(finding)], [], {text: 'it was declared intended'})
  })
}
