import {ignoreFlag} from '../cli/audit/ignore-flag.js'
import {TestFiles} from '../cli/backup-test/history.js'
import {BaseCommand} from '../cli/base-command.js'
import {recordFileOf} from '../cli/cluster-power/record-file.js'
import {findingsText} from '../cli/doctor/text.js'
import {allContextsFlag, choicesFlag, durationFlag} from '../cli/flags.js'
import {paintFindings} from '../cli/output/findings.js'
import type {CheckedDiagnosis} from '../domain/doctor/finding.js'
import {EXIT_CODES} from '../domain/failure.js'
import type {Severity} from '../domain/finding.js'
import {identifyCluster} from '../services/backup-test/identify.js'
import type {CheckName} from '../services/doctor/checks.js'
import {CHECK_NAMES, DoctorService} from '../services/doctor/doctor.js'

interface DoctorReport {
  readonly findings: readonly CheckedDiagnosis[]
  readonly summary: Readonly<Record<'problems' | 'notices' | 'unchecked' | 'warnings', number>> & {
    readonly checks: readonly CheckName[]
  }
}

/** Maximum number of findings shown for each check, so that the report fits on a screen. */
const MAX_FINDINGS_PER_CHECK = 4
const TIMEOUT_MS = 8000

export default class Doctor extends BaseCommand<DoctorReport> {
  static override summary = 'Check the cluster for problems and suggest fixes.'
  static override description = [
    'Runs read-only checks on the cluster and prints the commands that fix the problems found. Exits with code 10 if a check finds a problem or cannot run.',
    'Among other things, it finds degraded or full ZFS pools (pools), and orphaned disks that no guest uses (disks).',
    'If a disk inside a guest is meant to be full, add guest-disk-full:GUEST to audit.ignore of your context.',
    `Available checks: ${CHECK_NAMES.join(', ')}.`,
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --check backups,snapshots',
    '<%= config.bin %> <%= command.id %> --ignore no-job:tag=lab',
    '<%= config.bin %> <%= command.id %> --jq \'.findings[] | select(.severity == "problem").fix\'',
  ]
  static override flags = {
    check: choicesFlag({choices: CHECK_NAMES, description: 'Run only these cluster checks.'}),
    skip: choicesFlag({choices: CHECK_NAMES, description: 'Skip these cluster checks.'}),
    ...ignoreFlag,
    timeout: durationFlag({description: 'Timeout for each API request. Default: 8s.'}),
    ...allContextsFlag,
  }

  override async run(): Promise<DoctorReport> {
    const {flags} = await this.parse(Doctor)
    const {auditIgnore = [], endpoints, login, ssh} = await this.settings()
    const checks = CHECK_NAMES.filter(
      (name) => (flags.check ?? CHECK_NAMES).includes(name) && !flags.skip?.includes(name),
    )
    const testRecord = new TestFiles(this.environment, endpoints)
    await identifyCluster(await this.pve(), testRecord, flags.timeout)
    const doctor = new DoctorService(await this.pve(), {
      timeoutMs: flags.timeout ?? TIMEOUT_MS,
      login: login?.kind === 'token' ? login.id : (login?.username ?? ''),
      auditIgnore: [...auditIgnore, ...(flags.ignore ?? [])],
      auditWaivers: async (facts) => {
        const {configuredWaivers} = await import('../autopilot/cli/audit-waivers.js')
        return configuredWaivers(this, endpoints, facts)
      },
      backupTests: testRecord.list(),
      haBeforeShutdown: (await recordFileOf(this)).read().unwrapOr(undefined)?.ha,
      ...(ssh !== undefined && {ssh}),
    })
    this.progress.start('check the cluster')
    const findings = await doctor.examine(checks)
    const count = (severity: Severity) => findings.filter((finding) => finding.severity === severity).length
    const unchecked = findings.filter((finding) => finding.unchecked).length
    const summary = {
      problems: count('problem'),
      warnings: count('warning'),
      notices: count('notice'),
      unchecked,
      checks,
    }
    if (summary.problems > 0 || unchecked > 0) this.endWith(EXIT_CODES['check-failed'])

    const maxPerCheck = flags.check === undefined ? MAX_FINDINGS_PER_CHECK : Infinity
    const text = findingsText(findings, maxPerCheck, this.runtime.stdout.isTTY)
    return this.present({findings, summary}, {text, paint: paintFindings, rows: findings, nameKey: 'subject'})
  }
}
