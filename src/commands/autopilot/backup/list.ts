import {AutopilotCommand, serviceArgs} from '../../../autopilot/cli/command.js'
import {listFlags} from '../../../cli/flags.js'
import {asBytes, asTime} from '../../../cli/output/human.js'
import {defined} from '../../../domain/defined.js'
import {fanOut} from '../../../services/operation/fan-out.js'
import {CopyChoice} from '../../../autopilot/copies/choice.js'
import {copyTargets} from '../../../autopilot/settings/copy.js'
import {BackupCheck, type FoundBackup} from '../../../autopilot/backup/check.js'

export default class AutopilotBackupList extends AutopilotCommand {
  static override summary = 'List backups, newest first.'
  static override examples = ['<%= config.bin %> <%= command.id %>', '<%= config.bin %> <%= command.id %> photos']
  static override hiddenAliases = ['autopilot:backup:ls']
  static override args = serviceArgs
  static override strict = false
  static override flags = listFlags

  protected override readonly unrecorded = 'nothing is recorded'

  async run(): Promise<object> {
    const {argv} = await this.parse(AutopilotBackupList)
    const {services: all} = await this.autopilotFile()
    const services =
      argv.length === 0 ? all.filter(({backup, isGone}) => backup || isGone) : await this.named(all, argv as string[])
    const autopilot = await this.open()
    const check = new BackupCheck(autopilot)
    const listed = await fanOut(
      services,
      ({name}) => name,
      (service) => check.list(service),
      {parallel: 4},
    )
    const copies = await fanOut(
      // What is not backed up any more still has its copies.
      copyTargets({...autopilot.settings, services: services.map((one) => ({...one, backup: true}))}),
      ({name}) => name,
      (target) => autopilot.part(CopyChoice).list(target),
      {parallel: 4},
    )
    for (const one of copies) if (!one.ok) await this.warning(`${one.target}: ${one.error.message}`)
    for (const one of listed)
      if (!one.ok) await this.warning(`${one.target}: ${one.error.message}; showing what was known before`)
    const found = [
      ...listed.flatMap((one): readonly FoundBackup[] => (one.ok ? one.value : autopilot.state.backups(one.target))),
      ...copies.flatMap((one) => (one.ok ? one.value : [])),
    ]
    const rows = found.map(({from, id, notes, place, run, service, sizeBytes, state, time}) => ({
      ...{service, time: new Date(time).toISOString(), sizeBytes, state, id, run, ...defined({from, place, notes})},
    }))
    for (const service of services) {
      const elsewhere = check.elsewhere(service)
      if (elsewhere !== undefined) this.note(elsewhere)
    }

    return this.present(rows, {
      columns: [
        {key: 'service', whole: true},
        {key: 'time', format: asTime},
        {key: 'sizeBytes', header: 'SIZE', format: asBytes, align: 'right'},
        {key: 'state'},
        {key: 'place', header: 'COPY IN', whole: true, default: rows.some(({place}) => place !== undefined)},
        {key: 'from', default: rows.some(({from}) => from !== undefined)},
        {key: 'id', header: 'BACKUP', whole: true},
        {key: 'run', default: false},
        {key: 'notes', default: false},
      ],
      nameKey: 'id',
      empty: 'no backups found',
    })
  }
}
