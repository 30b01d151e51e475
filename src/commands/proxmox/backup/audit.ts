import {Args, Flags} from '@oclif/core'
import {ignoreFlag} from '../../../cli/audit/ignore-flag.js'
import {auditOutput, auditView, type AuditOutput} from '../../../cli/audit/text.js'
import {TestFiles} from '../../../cli/backup-test/history.js'
import {BaseCommand} from '../../../cli/base-command.js'
import {allContextsFlag, durationFlag, ageFlag, listFlags, selectorFlag} from '../../../cli/flags.js'
import {defined} from '../../../domain/defined.js'
import {EXIT_CODES} from '../../../domain/failure.js'
import {BackupAuditService} from '../../../services/audit/audit.js'
import {identifyCluster} from '../../../services/backup-test/identify.js'
import {GuestService} from '../../../services/lookup/guests.js'

export default class BackupAudit extends BaseCommand<AuditOutput> {
  static override summary = 'Check whether your existing backups would bring each guest back.'
  static override description = `The audit changes nothing, and usually works with a read-only login. It asks six questions about each guest: Will it be backed up? Was it? Is everything in the backup? Is the backup its own, and intact? Would the backup survive? Would anybody hear of a failure?

A problem means that data would not come back, such as a disk or bind mount that no backup holds. A warning is a risk. The exit code is 10 if there is a problem, or if a guest could not be checked.

To silence a finding for good, list it under audit.ignore in the cluster's context in the config file. With the autopilot, "homelab autopilot ignore ID" does that for you. A disk or mount is not reported if the autopilot's config file lists it under not_backed_up, or has a service that backs it up.`

  static override strict = false
  static override args = {
    guest: Args.string({description: 'Names or VMIDs of the guests. Default: all guests.', required: false}),
  }
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> -l tag=production --max-age 26h',
    '<%= config.bin %> <%= command.id %> --ignore disk-excluded:media --ignore key-only-on-nodes',
    '<%= config.bin %> <%= command.id %> --ignore no-job:tag=lab',
    {
      description: 'Print the commands that fix the findings',
      command: '<%= config.bin %> <%= command.id %> --jq ".findings[].fix // empty"',
    },
  ]

  static override flags = {
    ...listFlags,
    ...selectorFlag,
    ...ignoreFlag,
    'max-age': ageFlag({
      description: 'Also require a backup within this duration, e.g. 26h, whatever the jobs say.',
    }),
    templates: Flags.boolean({description: 'Also check the backups of VM and container templates.'}),
    timeout: durationFlag({description: 'Timeout for each API request. Default: 1m.'}),
    ...allContextsFlag,
  }

  async run(): Promise<AuditOutput> {
    const {argv, flags} = await this.parse(BackupAudit)
    const {auditIgnore = [], endpoints} = await this.settings()
    const vmids = await this.chosenVmids(argv as string[], flags.selector ?? [], flags.templates)
    const service = await this.use(BackupAuditService)
    this.progress.start('audit the backups')
    const testRecord = new TestFiles(this.environment, endpoints)
    await identifyCluster(await this.pve(), testRecord, flags.timeout)
    const report = await this.unwrap(
      service.audit({
        ...defined({vmids, maxAgeMs: flags['max-age'], timeoutMs: flags.timeout}),
        ignore: [...auditIgnore, ...(flags.ignore ?? [])],
        waivers: async (facts) => {
          const {configuredWaivers} = await import('../../../autopilot/cli/audit-waivers.js')
          return configuredWaivers(this, endpoints, facts)
        },
        templates: flags.templates,
        tests: testRecord.list(),
        signal: this.signal,
        onProgress: (done, total) => this.progress.update('audit the backups', done / total),
      }),
    )
    await this.warnAboutClockSkew()
    if (report.guests.some(({state}) => state === 'problem' || state === 'unknown')) {
      this.endWith(EXIT_CODES['check-failed'])
    }

    return this.present(auditOutput(report), auditView(report))
  }

  /** Undefined for all guests. */
  private async chosenVmids(names: string[], selectors: string[], templates: boolean): Promise<number[] | undefined> {
    if (names.length === 0 && selectors.length === 0) return undefined

    const finder = await this.use(GuestService)
    const guests = await this.unwrap(
      finder.select(undefined, {names, selectors, templates, all: false, isReadOnly: true}),
    )
    return guests.map(({vmid}) => vmid)
  }
}
