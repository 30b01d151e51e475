import {Args} from '@oclif/core'
import {ok, type Result} from 'neverthrow'
import {findRemoved} from '../../autopilot/backup/removed.js'
import {renameService} from '../../autopilot/config/entries.js'
import {RENAMEABLE_TYPES} from '../../autopilot/config/validation.js'
import type {Autopilot} from '../../autopilot/core/autopilot.js'
import {storedName} from '../../autopilot/core/settings/settings.js'
import {checkName} from '../../autopilot/setup/add/command.js'
import {refusalOf, typedAnswer, unanswered} from '../../autopilot/setup/add/questions.js'
import {EntryCommand} from '../../autopilot/setup/remove/command.js'
import {checkIdle} from '../../autopilot/setup/remove/removals.js'
import type {Typed} from '../../cli/ask-missing.js'
import {dryRunFlag} from '../../cli/flags.js'
import type {Question} from '../../cli/terminal/questions.js'
import {fail, type Failure} from '../../domain/failure.js'
import {homelab, prose} from '../../domain/text/advice.js'

export default class AutopilotRename extends EntryCommand {
  static override summary = 'Rename a service, and keep its backups and history.'
  static override description = [
    'Renames a folder, Docker or host service in the config file. Its backups, copies, notices and history continue.',
    'The destinations do not change, so backup disks may be unplugged. They keep the original name, which the config file records as `stored_as`. No other service can get that name.',
  ].join('\n\n')
  static override examples = ['<%= config.bin %> <%= command.id %> photos pictures']
  static override args = {
    service: Args.string({description: 'Service to rename.', ignoreStdin: true, required: true}),
    name: Args.string({description: 'New name.', ignoreStdin: true, required: true}),
  }
  static override flags = dryRunFlag

  protected override async questions(typed: Typed): Promise<readonly Question[]> {
    if (typed.args['name'] !== undefined) return []

    const autopilot = await this.open()
    const {services, skipped} = autopilot.settings
    const renameable = [...services, ...skipped].filter(({type}) => RENAMEABLE_TYPES.includes(type))
    const questions: Question[] = [
      {
        key: 'service',
        ask: 'What do you want to rename?',
        choices: () => renameable.map(({name}) => ({value: name, text: name})),
        none: () => 'The config file has no folder, Docker service or host to rename.',
      },
      {
        ...typedAnswer,
        key: 'name',
        ask: 'New name:',
        refusal: async (name, answers) => refusalOf(await checkNewName(autopilot, answers['service']![0]!, name)),
      },
    ]
    return unanswered(questions, typed)
  }

  async run() {
    const {args, flags} = await this.parse(AutopilotRename)
    if (this.isDeployed) {
      this.fail(
        'not-supported',
        'cannot rename a service while its history is in the container of a deployed autopilot',
        {
          hint: prose`To give a folder another name anyway, remove it, then run: ${homelab`autopilot add folder PATH --name NAME`}`,
        },
      )
    }

    const autopilot = await this.open()
    const {settings, state} = autopilot
    const all = [...settings.services, ...settings.skipped]
    const service = (await this.named(all, [args.service]))[0]!
    const [from, to, storedAs] = [service.name, args.name, storedName(service)]
    if (!RENAMEABLE_TYPES.includes(service.type)) {
      this.fail(
        'not-supported',
        `cannot rename ${from}, because a service of type ${service.type} depends on its name`,
        {
          hint: 'Only folders, Docker services and hosts can be renamed',
        },
      )
    }

    this.unwrap(await checkNewName(autopilot, from, to))
    this.unwrap(checkIdle(autopilot, from))
    const edit = await this.prepare(autopilot, (text) => renameService(text, from, to, storedAs))

    const result = {name: to, previousName: from, storedAs, files: edit.files}
    if (flags['dry-run']) {
      return this.present({...result, changed: false, dryRun: true}, {text: `would rename ${from} to ${to}`})
    }

    await this.unwrap(edit.save())
    state.renameService(from, to)
    const checks = settings.monitoring.services.find(({name}) => name === from)?.checks ?? []
    if (checks.some(({type}) => type === 'push')) {
      await this.warning(
        prose`the URL of the push check has changed. To print the new one: ${homelab`autopilot push-url ${to}`}`,
      )
    }

    const folderNote =
      to === storedAs ? [] : [`Its backups continue. On the backup disks, they keep the name ${storedAs}.`]
    return this.present({...result, changed: true}, {text: [`renamed ${from} to ${to}`, ...folderNote].join('\n')})
  }
}

/** Fails with `usage` if the name `to` is invalid, and with `already-exists` if another service or its backups have it. */
async function checkNewName(autopilot: Autopilot, from: string, to: string): Promise<Result<void, Failure>> {
  const all = [...autopilot.settings.services, ...autopilot.settings.skipped]
  const hint = 'Choose another name'
  const checked = checkName('service', to, all, hint)
  if (checked.isErr()) return checked

  const owner = all.find(({name, storedAs}) => name !== from && storedAs === to)
  if (owner !== undefined) {
    return fail('already-exists', `the backups of ${owner.name} are stored under the name ${to}`, {hint})
  }

  if ((await findRemoved(autopilot, to)) === undefined) return ok()
  return fail('already-exists', `a removed service named ${to} still has backups`, {hint})
}
