import {BaseCommand} from '../cli/base-command.js'
import {findingsText, LABELS, paintSeverities} from '../cli/doctor/text.js'
import {choicesFlag, durationFlag} from '../cli/flags.js'
import {TestFiles} from '../cli/backup-test/history.js'
import type {CheckedDiagnosis} from '../domain/doctor/finding.js'
import {EXIT_CODES} from '../domain/failure.js'
import type {Severity} from '../domain/finding.js'
import type {CheckName} from '../services/doctor/checks.js'
import {CHECK_NAMES, DoctorService} from '../services/doctor/doctor.js'

interface DoctorReport {
  readonly findings: readonly (Omit<CheckedDiagnosis, 'severity'> & {readonly severity: (typeof LABELS)[Severity]})[]
  readonly summary: Readonly<Record<'errors' | 'infos' | 'unchecked' | 'warnings', number>> & {
    readonly checks: readonly CheckName[]
  }
}

/** Maximum number of findings shown for each check, so that the report fits on a screen. */
const MAX_FINDINGS_PER_CHECK = 4
const TIMEOUT_MS = 8000

export default class Doctor extends BaseCommand<DoctorReport> {
  static override summary = 'Check the cluster for problems and suggest fixes.'
  static override description = [
    'Runs read-only checks on the cluster and prints the commands that fix the problems found. Exits with code 10 if a check finds an error or cannot run.',
    `Available checks: ${CHECK_NAMES.join(', ')}.`,
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --check backups,snapshots',
    '<%= config.bin %> <%= command.id %> --jq \'.findings[] | select(.severity == "error").fix\'',
  ]
  static override flags = {
    check: choicesFlag({choices: CHECK_NAMES, description: 'Run only these cluster checks.'}),
    skip: choicesFlag({choices: CHECK_NAMES, description: 'Skip these cluster checks.'}),
    timeout: durationFlag({description: 'Timeout for each API request. Default: 8s.'}),
  }

  override async run(): Promise<DoctorReport> {
    const {flags} = await this.parse(Doctor)
    const {auditIgnore = [], endpoints, login, ssh} = await this.settings()
    const checks = CHECK_NAMES.filter(
      (name) => (flags.check ?? CHECK_NAMES).includes(name) && !flags.skip?.includes(name),
    )
    const doctor = new DoctorService(await this.pve(), {
      timeoutMs: flags.timeout ?? TIMEOUT_MS,
      login: login?.kind === 'token' ? login.id : (login?.username ?? ''),
      auditIgnore,
      backupTests: new TestFiles(this.environment, endpoints).list(),
      ...(ssh !== undefined && {ssh}),
    })
    this.progress.start('check the cluster')
    const findings = await doctor.examine(checks)
    const count = (severity: Severity) => findings.filter((finding) => finding.severity === severity).length
    const unchecked = findings.filter((finding) => finding.unchecked).length
    const summary = {errors: count('problem'), warnings: count('warning'), infos: count('notice'), unchecked, checks}
    if (summary.errors > 0 || unchecked > 0) this.endWith(EXIT_CODES['check-failed'])
    const {columns, isTTY} = this.runtime.stdout
    const text = findingsText(findings, {
      most: flags.check === undefined ? MAX_FINDINGS_PER_CHECK : Infinity,
      width: isTTY ? columns : undefined,
    })
    const rows = findings.map((finding) => ({...finding, severity: LABELS[finding.severity]}))
    return this.present({findings: rows, summary}, {text, paint: paintSeverities, rows, nameKey: 'subject'})
  }
}
