import {ok, type Result, type ResultAsync} from 'neverthrow'
import type {ContextSettings} from '../../config/configuration.js'
import {addAuditIgnore} from '../../config/contexts.js'
import type {AppEnvironment} from '../../config/locations.js'
import {ignoreRuleText, ruleFor} from '../../domain/audit/ignore.js'
import {fail, type Failure} from '../../domain/failure.js'
import {homelab, prose, sentences} from '../../domain/text/advice.js'
import {adviceFor, isIgnorableAudit} from '../backup/catalog/findings.js'
import {subjectOf} from '../backup/finding-alerts.js'
import type {Autopilot} from '../core/autopilot.js'
import type {StoredFinding} from '../core/state/catalog-records.js'
import {Outbox} from '../notifications/outbox.js'
import {isDeployed} from '../platforms/proxmox/deployed.js'
import {inline} from './draft.js'

/** The entries for `audit.ignore` of a context, which `backup audit` and `doctor` read too. */
interface AuditIgnorePlan {
  readonly finding: StoredFinding
  readonly context: {readonly file: string; readonly name: string}
  /** One `CODE:VMID:REASON` for each fault, so that another guest or another reason is still reported. */
  readonly entries: readonly string[]
}

/**
 * Returns the entries that declare a finding of the backup audit intended. Fails with `refused` if the finding means
 * that backups are not made, or if the context is not in the user's own config file.
 */
export async function planAuditIgnore(
  autopilot: Autopilot,
  finding: StoredFinding,
  {file, name, project}: Pick<ContextSettings, 'file' | 'name' | 'project'>,
): Promise<Result<AuditIgnorePlan, Failure>> {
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

  const byHand = `Add ${inline(entries)} to audit.ignore of your context`
  // The next deployment would overwrite a change to the container's copy.
  if (await isDeployed(autopilot)) {
    return fail('refused', 'the autopilot is deployed, and its container has only a copy of the config file', {
      hint: prose`${byHand}. Then run: ${homelab`autopilot deploy`}`,
    })
  }

  // A change would end the approval of a project file.
  if (project) return fail('refused', `the context ${name} comes from the project file ${file}`, {hint: byHand})
  if (file === undefined) {
    return fail('refused', 'the connection comes from environment variables, so it has no config file', {
      hint: prose`To save it as a context: ${homelab`auth login`}`,
    })
  }

  return ok({finding, context: {file, name}, entries})
}

/** Saves the entries, and closes the finding without an all-clear. Fails like `editConfiguration`. */
export function applyAuditIgnore(
  autopilot: Autopilot,
  plan: AuditIgnorePlan,
  environment: AppEnvironment,
): ResultAsync<void, Failure> {
  return addAuditIgnore(environment, plan.context, plan.entries).map(() =>
    autopilot.state.transaction(() => {
      autopilot.catalog.forgetFinding(plan.finding)
      autopilot.part(Outbox).dismiss(subjectOf(plan.finding))
    }),
  )
}
