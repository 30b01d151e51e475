import {Args, Flags} from '@oclif/core'
import {durationFlag, selectorFlag} from '../../../cli/flags.js'
import {ListCommand, type FlagValues} from '../../../cli/list-command.js'
import type {Column} from '../../../cli/output/columns.js'
import {asTime, asUptime} from '../../../cli/output/human.js'
import type {ExcludedDisk} from '../../../domain/backup/coverage.js'
import {EXIT_CODES} from '../../../domain/failure.js'
import {BackupCoverageService, type CoverageReport, type GuestCoverage} from '../../../services/backup/coverage.js'

const coverageFlags = {
  ...selectorFlag,
  'max-age': durationFlag({
    description: 'Exit with code 10 if a guest has no backup within this duration, e.g. 26h or 8d.',
  }),
  templates: Flags.boolean({description: 'Also check the backups of VM and container templates.'}),
}

export default class BackupCoverage extends ListCommand<GuestCoverage, FlagValues<typeof coverageFlags>> {
  static override summary = 'Check which guests have a recent backup.'
  static override description = `The output shows each guest's latest backup and the enabled backup jobs that include the guest.

Use --max-age to monitor the age of backups. The exit code is 10 if a guest has no backup newer than --max-age. The exit code is also 10 if the backup age cannot be checked because a storage or backup is unreadable.

The backup coverage check ignores incomplete backups, damaged backups and the safety copies made by "backup restore --in-place". Backups of an earlier guest with the same VMID do not count as backups of the current guest.`

  static override strict = false
  static override args = {
    guest: Args.string({description: 'Names or VMIDs of the guests. Default: all guests.', required: false}),
  }
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --max-age 26h',
    '<%= config.bin %> <%= command.id %> -l tag=production --max-age 26h --json',
    {
      description: 'List the guests that are not in any backup job',
      command: '<%= config.bin %> <%= command.id %> --jq ".[] | select(.jobs == []).name"',
    },
  ]

  static override flags = coverageFlags

  protected override readonly ofCluster = true
  protected readonly noun = 'guests'
  protected readonly columns: readonly Column<GuestCoverage>[] = [
    {key: 'vmid', header: 'VMID', align: 'right'},
    {key: 'name'},
    {key: 'type', default: false},
    {key: 'node'},
    {key: 'coverage', header: 'STATE'},
    {key: 'ageSeconds', header: 'AGE', format: asUptime, align: 'right'},
    {key: 'newest.storage', header: 'ON'},
    {key: 'jobs', format: (value) => (value as string[]).join(', ')},
    {
      key: 'excludedDisks',
      header: 'WITHOUT',
      format: (value) => (value as ExcludedDisk[]).map(({key}) => key).join(', '),
    },
    {key: 'newest.time', header: 'NEWEST', format: asTime, default: false},
    {key: 'newest.volume', header: 'VOLUME', default: false},
    {key: 'disabledJobs', default: false, format: (value) => (value as string[]).join(', ')},
    {key: 'template', default: false},
  ]

  protected async fetch(flags: FlagValues<typeof coverageFlags>) {
    const {argv} = await this.parse(BackupCoverage)
    const maxAge = flags['max-age']
    const service = await this.use(BackupCoverageService)
    const report = await service.report(
      {
        names: argv as string[],
        selectors: flags.selector ?? [],
        templates: flags.templates,
        ...(maxAge !== undefined && {maxAgeSeconds: maxAge / 1000}),
      },
      this.signal,
    )
    if (report.isOk()) {
      await this.warnAboutClockSkew()
      this.notify(report.value)
      const bad = report.value.guests.filter(({coverage}) => coverage !== 'ok')
      if (maxAge !== undefined && bad.length > 0) {
        this.endWith(EXIT_CODES['check-failed'])
        this.note(
          `no backup in the last ${asUptime(maxAge / 1000)}: ${bad.map(({name, vmid}) => name ?? vmid).join(', ')}`,
        )
      }
    }

    return report.map(({guests}) => [...guests])
  }

  private notify({disksUnseen, guests, jobsUnseen, unseen}: CoverageReport): void {
    for (const {node, reason, storage} of unseen)
      this.note(`backups on storage ${storage} of ${node} are missing: ${reason}`)
    for (const {foreignBackups: [foreign] = [], name, unverified, vmid} of guests) {
      if (foreign !== undefined)
        this.note(`${name ?? vmid}: ignoring backups of another guest with VMID ${vmid}, e.g. ${foreign}`)
      if (unverified !== undefined)
        this.note(`${name ?? vmid}: cannot verify that a backup belongs to it: ${unverified}`)
    }

    const without = guests.filter(({jobs}) => jobs.length === 0).map(({name, vmid}) => name ?? vmid)
    if (jobsUnseen) this.note('backup jobs are unknown: they require Sys.Audit on /')
    else if (without.length > 0) this.note(`not in any enabled job: ${without.join(', ')}`)
    if (disksUnseen.length > 0)
      this.note(`excluded disks are unknown for ${disksUnseen.join(', ')}: cannot read the configuration`)
  }
}
