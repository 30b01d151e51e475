import {shortBackupId} from '../../../autopilot/backup/catalog/selection.js'
import {withFlaws, type JudgedBackup} from '../../../autopilot/backup/flaws.js'
import {
  formerAddressHint,
  knownBackups,
  listBackups,
  searchOtherStorages,
  withOtherStorages,
} from '../../../autopilot/backup/lookup.js'
import {removedServices} from '../../../autopilot/backup/removed.js'
import {ScanBatch} from '../../../autopilot/backup/scan.js'
import {AutopilotCommand, serviceArgs} from '../../../autopilot/cli/command.js'
import {copyTargets, primaryTarget, type BackupTarget} from '../../../autopilot/core/settings/target.js'
import {listFlags} from '../../../cli/flags.js'
import {asBytes, asTime} from '../../../cli/output/human.js'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {fanOut} from '../../../services/operation/fan-out.js'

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
    const primaries = services.map((service) => primaryTarget(settings, service))
    const copies = copyTargets(settings, services)
    const batch = new ScanBatch(autopilot, [...primaries, ...copies])
    const backups: JudgedBackup[] = []
    const unsearched = new Set<string>()
    // Scan the primary destination first, because the copy destinations are compared with it.
    for (const targets of [primaries, copies]) {
      const list = (target: BackupTarget) =>
        listBackups(autopilot, target, {batch, withExternal: true, withOthers: targets === primaries})
      const lists = await autopilot.catalog.batchScans(() => fanOut(targets, ({name}) => name, list, {parallel: 4}))
      for (const [index, listed] of lists.entries()) {
        if (!listed.ok) {
          await this.warning(
            `${listed.target}: ${listed.error.message}; showing the backups from the last successful scan`,
          )
        }

        const target = targets[index]!
        let found = listed.ok ? listed.value : knownBackups(autopilot, target)
        if (targets === primaries) {
          const elsewhere = await searchOtherStorages(autopilot, target.service, batch)
          for (const message of elsewhere.unsearched) unsearched.add(message)

          found = withOtherStorages(found, elsewhere).sort((a, b) => b.time - a.time)
        }

        backups.push(...withFlaws(autopilot, target.service, found))
      }
    }

    for (const message of unsearched) await this.warning(message)

    // Avoid duplicates: a copy on another Proxmox storage also appears among the guest's own backups.
    const isListedAsCopy = ({from, id}: JudgedBackup): boolean =>
      from !== undefined &&
      backups.some((copy) => copy.id === id && copy.place !== undefined && copy.from === undefined)
    const rows = backups
      .filter((backup) => !isListedAsCopy(backup))
      .map(({externalPaths, from, heldBy, id, notes, place, reason, run, service, sizeBytes, state, time}) => ({
        service,
        createdAt: new Date(time).toISOString(),
        // Before version 0.17, restic records no size.
        ...defined({sizeBytes: externalPaths !== undefined && sizeBytes === 0 ? undefined : sizeBytes}),
        state,
        id,
        run,
        ...defined({reason, from, place, heldBy, notes, isExternal: externalPaths && true}),
      }))
    for (const hint of compact(primaries.map((target) => formerAddressHint(autopilot, target)))) this.note(hint)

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
