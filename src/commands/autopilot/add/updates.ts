import {Args, Flags} from '@oclif/core'
import {err, ok, safeTry} from 'neverthrow'
import {fileWithService} from '../../../autopilot/config/save.js'
import {typeLabel, type ServiceSettings} from '../../../autopilot/core/settings/settings.js'
import {PACKAGE_MANAGERS} from '../../../autopilot/core/settings/update.js'
import type {Fields} from '../../../autopilot/platforms/service-kind.js'
import {addUpdatesCommand} from '../../../autopilot/platforms/updaters.js'
import {AddCommand, addFlags, type Addition} from '../../../autopilot/setup/add/command.js'
import {unanswered} from '../../../autopilot/setup/add/questions.js'
import {describeUpdateRule} from '../../../autopilot/setup/update-rule.js'
import type {Typed} from '../../../cli/ask-missing.js'
import {textFlag} from '../../../cli/flags.js'
import type {Choice, Question} from '../../../cli/terminal/questions.js'
import {defined} from '../../../domain/defined.js'
import {fail, failure} from '../../../domain/failure.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {counted} from '../../../domain/text/lines.js'

const PACKAGE_CHOICES: readonly Choice[] = [
  {value: 'apt', text: 'apt  Debian, Ubuntu'},
  {value: 'dnf', text: 'dnf  Fedora, Rocky Linux, AlmaLinux'},
  {value: 'apk', text: 'apk  Alpine Linux'},
]

const RULE_EXISTS = failure('already-exists', 'updates.services is already set to all', {
  hint: prose`To see what it covers: ${homelab`autopilot update --check`}`,
})

const RULE: Addition = {
  noun: 'updates for',
  name: 'all services',
  insertions: ({updates}) =>
    updates.rule === undefined ? ok([{keys: ['updates', 'services'], value: 'all'}]) : err(RULE_EXISTS),
  test: async ({settings}) =>
    ok(
      `the daemon will ${settings.updates.mode === 'apply' ? 'install' : 'report'} the updates of all services on schedule`,
    ),
  next: ['list the available updates', homelab`autopilot update --check`],
}

export default class AutopilotAddUpdates extends AddCommand {
  static override summary = 'Turn on updates for services.'
  static override description =
    'Lists the available updates once, and adds the update strategy to the config file if that works. Nothing is installed. The daemon then reports new updates, or installs them if updates.mode is apply. If one of several services fails, the others are still added.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> nextcloud --strategy apt',
    '<%= config.bin %> <%= command.id %> paperless immich --strategy compose',
    '<%= config.bin %> <%= command.id %> --all',
  ]
  static override args = {service: Args.string({description: 'Services to update.', ignoreStdin: true})}
  static override strict = false
  static override flags = {
    all: Flags.boolean({
      description:
        'Set updates.services to all, which covers every Proxmox guest and Compose project, including future ones. With --strategy, select only the existing services that suit it.',
      exclusive: ['host'],
    }),
    strategy: Flags.option({
      description: 'The package manager of the service, or compose or unraid for Docker images.',
      options: [...PACKAGE_MANAGERS, 'compose', 'unraid'] as const,
    })(),
    host: textFlag('SSH address at which to install the packages. Required for libvirt and ESXi VMs.', 'HOST'),
    ...addFlags,
  }

  protected override async questions(typed: Typed): Promise<readonly Question[]> {
    const {services} = await this.settingsWithGuests()
    const candidates = services.filter((service) => lacksUpdates(service))
    if (typed.flags['all'] === true) return []

    const choices = candidates.map((service) => ({value: service.name, text: `${service.name}  ${typeLabel(service)}`}))
    const strategy: Question = {
      key: '--strategy',
      ask: 'How is it updated?',
      choices(answers) {
        const name = typed.args['service'] ?? answers['service']?.[0]
        return strategyChoices(services.find((service) => service.name === name))
      },
    }
    return unanswered([{key: 'service', ask: 'Service to update:', choices: () => choices}, strategy], typed)
  }

  async run() {
    const {argv, flags} = await this.parse(AutopilotAddUpdates)
    const {all, host, strategy} = flags
    const names = argv as string[]
    if (all && names.length > 0) this.fail('usage', 'cannot combine service names with --all')
    if (!all && names.length === 0) {
      this.fail('usage', 'missing SERVICE', {hint: 'Name one or more services, or use --all'})
    }

    if (host !== undefined && names.length > 1) {
      this.fail('usage', '--host is the address of one service', {hint: 'Run the command once for each service'})
    }

    if (all && strategy === undefined) return this.addRule(flags)

    const {services, updates} = await this.settingsWithGuests()
    const named = [...new Set(await this.named(services, names))]
    const [first] = named
    if (strategy === undefined) {
      return this.fail('usage', 'missing flag --strategy', {hint: prose`For example: ${addUpdatesCommand(first!)}`})
    }

    const update = {strategy, ...defined({host})}
    if (names.length === 1) return this.add(additionOf(first!, update), flags)

    if (all && updates.rule !== undefined) this.fail(RULE_EXISTS)
    if (all) this.note(prose`this leaves out future services; to include them: ${homelab`autopilot add updates --all`}`)

    const selected = all ? services.filter((service) => lacksUpdates(service) && suits(service, strategy)) : named
    if (selected.length === 0) this.note(`no service without updates suits the strategy ${strategy}`)

    const additions = selected.map((service) => additionOf(service, update))
    return this.addEach(additions, flags, updateNow)
  }

  private async addRule(flags: Parameters<AddCommand['add']>[1]) {
    // The VMs are named with --skip-test too, because the rule gives root access to them.
    const autopilot = await this.openWith(await this.settingsWith(RULE), 'read')
    for (const line of await describeUpdateRule(autopilot)) this.note(line)
    return this.add(RULE, flags)
  }
}

function additionOf({name, type, vmid}: ServiceSettings, update: Fields): Addition {
  return {
    noun: 'update strategy for',
    name,
    insertions({file, services}) {
      const current = services.find((other) => other.name === name)?.update
      if (current !== undefined && !current.isByRule) {
        return fail('already-exists', `${name} is already updated with the strategy ${current.strategy}`, {
          hint: prose`To change that: ${homelab`autopilot edit`}`,
        })
      }

      // With `guests: all`, a guest has no entry until it needs settings of its own.
      if (fileWithService(file, name) === undefined) {
        return ok([{keys: ['services'], value: [{name, type, vmid, update}]}])
      }

      return ok([{service: name, keys: ['update'], value: update}])
    },
    test: ({settings, updaters}, isDryRun, warnings) =>
      safeTry(async function* () {
        if (settings.updates.mode === 'apply') {
          warnings.push(`the daemon will install the updates of ${name} on schedule, because updates.mode is apply`)
        }

        const updater = yield* await updaters.of(settings.services.find((other) => other.name === name)!)
        const obstacle = await updater.whyNoRollbackPoint?.()
        if (obstacle !== undefined) {
          warnings.push(
            `the updates of ${name} can only be listed, because ${obstacle}. To install them without a rollback point, add snapshot: false to its update key`,
          )
        }

        // Listing updates refreshes the package lists in the guest.
        if (isDryRun) return ok('a dry run does not check for updates')
        return ok(`${name} has ${counted((yield* await updater.available()).length, 'available update')}`)
      }),
    next: updateNow([name]),
  }
}

function updateNow(names: readonly string[]): Addition['next'] {
  return [`update ${names.length === 1 ? 'it' : 'them'} now`, homelab`autopilot update ${names}`]
}

function lacksUpdates({isGone, update}: ServiceSettings): boolean {
  return (update === undefined || update.isByRule === true) && !isGone
}

/** True if `--all` selects the service. A package manager would update the whole host of a folder or a database. */
function suits(service: ServiceSettings, strategy: string): boolean {
  const isOffered = strategyChoices(service).some(({value}) => value === strategy)
  return isOffered && ['docker', 'lxc', 'vm'].includes(service.type)
}

function strategyChoices(service: ServiceSettings | undefined): readonly Choice[] {
  if (service?.compose !== undefined) return [{value: 'compose', text: 'compose  the images of the project'}]
  return service?.type === 'docker' ? [{value: 'unraid', text: 'unraid  the image of the container'}] : PACKAGE_CHOICES
}
