import {shortBackupId} from '../../../autopilot/backup/catalog/selection.js'
import {leftOutNotes} from '../../../autopilot/backup/external.js'
import {listAllBackups} from '../../../autopilot/backup/list.js'
import {removedServices} from '../../../autopilot/backup/removed.js'
import {AutopilotCommand, serviceArgs} from '../../../autopilot/cli/command.js'
import {listFlags} from '../../../cli/flags.js'
import {asBytes, asTime} from '../../../cli/output/human.js'
import {defined} from '../../../domain/defined.js'
import {homelab, prose} from '../../../domain/text/advice.js'

export default class AutopilotBackupList extends AutopilotCommand {
  static override summary = 'List backups, newest first.'
  static override description =
    'The state is "problem" if a backup has failed a test, or has a database or store that changed while it was read. The HELD BY column names the findings that exempt a backup from retention. The value "comparison" means that files have started to disappear, so this earlier backup is kept for comparison. "protected" means that you have protected it. Snapshots that you made with restic itself are marked "not ours", and are never copied or deleted.'
  static override examples = ['<%= config.bin %> <%= command.id %>', '<%= config.bin %> <%= command.id %> photos']
  static override hiddenAliases = ['autopilot:backup:ls']
  static override args = serviceArgs
  static override strict = false
  static override flags = listFlags

  protected override readonly queryKind = 'list'
  protected override readonly memoryFallbackNote = 'this command continues, but is not recorded'

  async run() {
    const {argv} = await this.parse(AutopilotBackupList)
    const autopilot = await this.open()
    const {settings} = autopilot
    const services =
      argv.length === 0
        ? [...settings.services.filter(({backup, isGone}) => backup || isGone), ...removedServices(autopilot)]
        : await this.restorableServices(argv as string[])
    const {backups, hints, leftOut, warnings} = await listAllBackups(autopilot, services)
    for (const warning of warnings) await this.warning(warning)

    const rows = backups.map(
      ({externalPaths, from, heldBy, id, notes, place, reason, run, service, sizeBytes, state, time}) => ({
        service,
        createdAt: new Date(time).toISOString(),
        // Before version 0.17, restic records no size.
        ...defined({sizeBytes: externalPaths !== undefined && sizeBytes === 0 ? undefined : sizeBytes}),
        state,
        id,
        run,
        ...defined({reason, from, place, heldBy, notes, isExternal: externalPaths && true}),
      }),
    )
    for (const note of [...hints, ...leftOutNotes(leftOut)]) this.note(note)

    for (const {isRemoved, name} of services) {
      if (isRemoved && rows.some(({service}) => service === name)) {
        this.note(
          prose`${name} is no longer backed up. To delete its backups: ${homelab`autopilot remove ${name} --delete-backups`}`,
        )
      }
    }

    return this.present(rows, {
      columns: [
        {key: 'service', whole: true},
        {key: 'createdAt', header: 'TIME', format: asTime},
        {key: 'sizeBytes', header: 'SIZE', format: asBytes, align: 'right'},
        {key: 'state'},
        {key: 'place', header: 'COPY IN', whole: true, default: rows.some(({place}) => place !== undefined)},
        {
          key: 'heldBy',
          header: 'HELD BY',
          whole: true,
          format: (holders) => String(holders).replace('baseline', 'comparison'),
          default: rows.some(({heldBy}) => heldBy !== undefined),
        },
        {key: 'from', default: rows.some(({from}) => from !== undefined)},
        {key: 'id', header: 'BACKUP', whole: true, format: (id) => shortBackupId(String(id))},
        {key: 'run', default: false},
        {key: 'notes', default: false},
        {key: 'reason', isText: true, isFootnote: true, default: rows.some(({reason}) => reason !== undefined)},
      ],
      nameKey: 'id',
      empty: 'no backups found',
    })
  }
}
