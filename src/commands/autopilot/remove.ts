import {Args, Flags} from '@oclif/core'
import {deleteBackups, ownBackups, type OwnBackups} from '../../autopilot/backup/removed.js'
import {storedName} from '../../autopilot/core/settings/settings.js'
import {EntryCommand} from '../../autopilot/setup/remove/command.js'
import {deletionJson, deletionText, finishDeletion, serviceToDelete} from '../../autopilot/setup/remove/deletion.js'
import {checkDeployedGuest, entryChoices, findEntry} from '../../autopilot/setup/remove/find.js'
import type {Typed} from '../../cli/ask-missing.js'
import {confirm} from '../../cli/change.js'
import {confirmFlags, dryRunFlag} from '../../cli/flags.js'
import type {Question} from '../../cli/terminal/questions.js'
import {EXIT_CODES} from '../../domain/failure.js'
import {homelab, joinProse, prose} from '../../domain/text/advice.js'

export default class AutopilotRemove extends EntryCommand {
  static override summary = 'Remove a folder, service, copy, alert channel, health check or snapshot series.'
  static override description = [
    'Undoes `homelab autopilot add`: removes the entry from the config file, and closes its alerts. Your own files are never touched. Backups and their passwords stay, and you can still list and restore them.',
    'With `guests: all`, the command forgets a deleted guest. A new guest with the same name is not affected.',
    'With --delete-backups, the command also deletes the backups and copies that this autopilot made of the service. That also works after the service was removed. If a destination is unplugged or append-only, the command names it and exits with 9. Backups on a Proxmox storage are never deleted.',
  ].join('\n\n')
  static override usage = 'autopilot remove [folder|compose|copy|alert|check|snapshots] NAME [CHECK]'
  static override examples = [
    '<%= config.bin %> <%= command.id %> photos',
    '<%= config.bin %> <%= command.id %> photos --delete-backups',
    '<%= config.bin %> <%= command.id %> copy usb',
    '<%= config.bin %> <%= command.id %> alert ntfy',
    '<%= config.bin %> <%= command.id %> check nextcloud http',
  ]
  static override args = {
    name: Args.string({
      description:
        'Name or folder of the entry. For a health check: the service, then the type or number of the check.',
      ignoreStdin: true,
      required: true,
    }),
  }
  static override strict = false
  static override flags = {
    'delete-backups': Flags.boolean({description: 'Also delete the backups of the service. This cannot be undone.'}),
    ...dryRunFlag,
    ...confirmFlags,
  }

  // A stored list would show a guest that was just deleted as living.
  protected override readonly needsGuests = 'later'

  protected override async questions({args}: Typed): Promise<readonly Question[]> {
    if (args['name'] !== undefined) return []

    const choices = entryChoices(await this.open(), this.environment)
    return [{key: 'name', ask: 'What do you want to remove?', choices: () => choices}]
  }

  async run() {
    const {argv, flags} = await this.parse(AutopilotRemove)
    const autopilot = await this.open()
    const entry = this.unwrap(await findEntry(autopilot, argv as string[], this.environment))
    const {name} = entry
    if (this.isDeployed) this.unwrap(checkDeployedGuest(autopilot, entry))

    const removal = entry.removal && this.unwrap(entry.removal())
    const edit = removal && (await this.prepare(autopilot, removal.edit))
    const service = flags['delete-backups'] ? this.unwrap(serviceToDelete(entry, this.isDeployed)) : undefined
    if (removal === undefined && service === undefined) {
      this.fail('not-found', `${name} was already removed, and only its backups are left`, {
        hint: prose`To delete them: ${homelab`autopilot remove ${name} --delete-backups`}`,
      })
    }

    const files = edit?.files ?? []
    const from = files.length === 0 ? '' : ` from ${files.join(' and ')}`
    const settings = removal?.settings
    const describe = (removeVerb: string, deleteVerb: string, backups: readonly OwnBackups[]): string[] => [
      ...(removal === undefined ? [] : [`${removeVerb} ${removal.noun} ${name}${from}`]),
      ...(settings ?? []).map((line) => `  ${line}`),
      ...backups.map((stored) => deletionText(deleteVerb, stored)),
    ]
    const planned = service === undefined ? [] : await ownBackups(autopilot, service)
    const preview = describe('would remove', 'would delete', planned)
    if (flags['dry-run']) {
      if (planned.some(({obstacle}) => obstacle !== undefined)) this.endWith(EXIT_CODES.partial)

      const backups = planned.map((stored) => deletionJson(stored))
      return this.present({name, files, settings, backups, changed: false, dryRun: true}, {text: preview.join('\n')})
    }

    if (!flags.yes) for (const line of preview) this.note(line)
    if (service === undefined) await confirm(this, `Remove ${removal?.noun} ${name}? No backup is deleted.`, flags)
    else await confirm(this, `Delete the backups of ${name} for good?`, flags, name)

    removal?.prepare?.()
    if (edit !== undefined) await this.unwrap(edit.save())

    const done: OwnBackups[] = []
    for (const stored of planned) done.push(await deleteBackups(autopilot, stored))

    autopilot.state.transaction(() => removal?.finish?.(edit?.texts ?? []))

    const failed = done.filter(({obstacle}) => obstacle !== undefined)
    if (failed.length > 0) this.endWith(EXIT_CODES.partial)

    const notes = [
      ...(service === undefined ? (removal?.notes ?? []) : finishDeletion(autopilot, storedName(service), done)),
      ...(this.isDeployed ? [prose`To apply the change to the deployed autopilot: ${homelab`autopilot deploy`}`] : []),
    ]
    const backups = done.map((stored) => deletionJson(stored))
    return this.present(
      {name, files, settings, backups, notes, changed: edit !== undefined || failed.length < done.length},
      {text: joinProse([...describe('removed', 'deleted', done), ...notes], '\n')},
    )
  }
}
