import {Args} from '@oclif/core'

import {repositoryFolder} from '../../../autopilot/destinations/restic/server/arrivals.js'
import {planQuarantine, quarantine, type Quarantine} from '../../../autopilot/destinations/restic/server/quarantine.js'
import {isoTime} from '../../../autopilot/destinations/restic/server/signs.js'
import {BaseCommand} from '../../../cli/base-command.js'
import {confirm} from '../../../cli/change.js'
import {confirmFlags, dryRunFlag, momentFlag} from '../../../cli/flags.js'
import {defined} from '../../../domain/defined.js'
import {counted} from '../../../domain/text/lines.js'
import {momentAt} from '../../../domain/time/moment.js'

export default class AutopilotRepositoryQuarantine extends BaseCommand {
  static override summary = 'Return an append-only repository to its state before a break-in.'
  static override description = [
    'Run this command on the server that stores the repository, while the REST server is stopped. It moves every file that arrived after the given time into a new folder inside the repository. It deletes nothing, and needs neither the password nor an autopilot config file.',
    'The command prints the `recover` command for the remaining backups. Its fingerprint proves to the recovery that nothing was added since.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> /srv/restic/ann --after 2026-01-31T18:00 --dry-run',
    '<%= config.bin %> <%= command.id %> /srv/restic/ann --after 3d',
  ]
  static override args = {
    folder: Args.string({description: 'Folder of the restic repository.', required: true, ignoreStdin: true}),
  }
  static override flags = {
    after: momentFlag({
      description: 'A time that was certainly before the break-in, e.g. 3d (three days ago) or 2026-01-31T18:00.',
      required: true,
    }),
    ...dryRunFlag,
    ...confirmFlags,
  }

  async run(): Promise<object> {
    const {args, flags} = await this.parse(AutopilotRepositoryQuarantine)
    const folder = this.unwrap(repositoryFolder(args.folder, this.runtime.cwd))
    const after = isoTime(momentAt(flags.after, this.runtime.now()).getTime())
    const plan = this.unwrap(planQuarantine(folder, Date.parse(after)))
    if (flags['dry-run'])
      return this.present({dryRun: true, ...documentOf(plan, folder, after)}, {text: planText(plan, after)})
    this.note(planText(plan, after))
    if (plan.late.length > 0) await confirm(this, `Move ${counted(plan.late.length, 'file')} into quarantine?`, flags)

    const {movedTo, ...done} = this.unwrap(quarantine(folder, Date.parse(after)))
    const text = [
      movedTo === undefined ? 'no files to quarantine' : `moved ${counted(done.late.length, 'file')} to ${movedTo}`,
      'Start the REST server with a new login. Then, on a clean machine:',
      `homelab autopilot recover --kit FILE --before ${after} --fingerprint ${done.fingerprint}`,
    ].join('\n')
    const changed = movedTo !== undefined
    return this.present({...documentOf(done, folder, after), changed, ...defined({movedTo})}, {text})
  }
}

function documentOf({fingerprint, late, snapshots}: Quarantine, repository: string, after: string): object {
  return {
    repository,
    after,
    lateFiles: late.length,
    lateSnapshots: late.filter(({kind}) => kind === 'snapshots').length,
    keptSnapshots: snapshots.length,
    lastKeptArrival: isoTime(snapshots.at(-1)!.arrivedAt),
    fingerprint,
  }
}

function planText({late, snapshots}: Quarantine, after: string): string {
  const lateSnapshots = late.filter(({kind}) => kind === 'snapshots')
  const first = late[0] === undefined ? '' : `; the first at ${isoTime(late[0].arrivedAt)}`
  return [
    `Arrived by ${after}: ${counted(snapshots.length, 'snapshot')}; the last at ${isoTime(snapshots.at(-1)!.arrivedAt)}`,
    `Arrived later: ${counted(lateSnapshots.length, 'snapshot')} and ${counted(late.length - lateSnapshots.length, 'other file')}${first}`,
  ].join('\n')
}
