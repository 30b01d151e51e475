import {isDeepStrictEqual} from 'node:util'
import {Args, Flags} from '@oclif/core'
import {ok} from 'neverthrow'
import {fileWithService} from '../../../autopilot/config/save.js'
import {checkText} from '../../../autopilot/core/settings/check-outcome.js'
import type {HealthCheck} from '../../../autopilot/core/settings/health-check.js'
import {hasPasswordInUrl} from '../../../autopilot/core/settings/location.js'
import {typeLabel, type AutopilotSettings} from '../../../autopilot/core/settings/settings.js'
import {probe} from '../../../autopilot/monitoring/checks/probe.js'
import {push} from '../../../autopilot/monitoring/checks/push.js'
import {CHECKS, checkKindOf} from '../../../autopilot/platforms/check-kinds.js'
import {AddCommand, addFlags, checkName, type Addition} from '../../../autopilot/setup/add/command.js'
import {headerFlags, headersFromFlags} from '../../../autopilot/setup/add/header-flags.js'
import {unanswered} from '../../../autopilot/setup/add/questions.js'
import {kindQuestions, readSettings, settingFlags} from '../../../autopilot/setup/add/setting-flags.js'
import type {Typed} from '../../../cli/ask-missing.js'
import {textFlag} from '../../../cli/flags.js'
import type {Question} from '../../../cli/terminal/questions.js'
import {defined} from '../../../domain/defined.js'
import {fail} from '../../../domain/failure.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {didYouMean} from '../../../domain/text/suggest.js'

const KINDS = CHECKS.filter(({settings}) => settings !== undefined)

export default class AutopilotAddCheck extends AddCommand {
  static override summary = 'Add a health check to a service.'
  static override description =
    'Runs the health check once, and adds it to the config file if it passes. The daemon then runs it every minute, or as often as --every says. To monitor something that is not a service yet, such as a router, use --new.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> nextcloud http --url https://cloud.lan/status.php',
    '<%= config.bin %> <%= command.id %> db tcp --host db.lan --port 5432 --every 20s',
    '<%= config.bin %> <%= command.id %> router ping --host 192.168.1.1 --new',
  ]
  static override args = {
    service: Args.string({description: 'Service to check.', required: true}),
    type: Args.string({description: 'Type of the check.', options: KINDS.map(({type}) => type), required: true}),
  }
  static override flags = {
    new: Flags.boolean({description: 'Create the service. It is monitored, but not backed up.'}),
    every: textFlag(
      'Time between two runs of the check, such as 20s or 1h. Default: `monitoring.interval`.',
      'DURATION',
    ),
    'failure-threshold': Flags.integer({
      description: 'Failures in a row after which the service is down. Default: `monitoring.failure_threshold`.',
      helpValue: 'COUNT',
      min: 1,
    }),
    ...settingFlags(KINDS),
    ...headerFlags,
    ...addFlags,
  }

  protected override async questions(typed: Typed): Promise<readonly Question[]> {
    const {services} = await this.settingsWithGuests()
    const choices = typed.flags['new']
      ? []
      : services.map((service) => ({value: service.name, text: `${service.name}  ${typeLabel(service)}`}))
    return [
      ...unanswered([{key: 'service', ask: 'Service to check:', choices: () => choices}], typed),
      ...kindQuestions('Type of health check:', KINDS, typed),
    ]
  }

  async run() {
    const {args, flags} = await this.parse(AutopilotAddCheck)
    const name = args.service
    const kind = KINDS.find(({type}) => type === args.type)!
    const {cwd} = this.runtime
    const check = {
      type: kind.type,
      ...this.unwrap(readSettings(kind, KINDS, flags, cwd)),
      ...defined({
        headers: this.unwrap(headersFromFlags(kind.type, flags, cwd)),
        every: flags.every,
        failure_threshold: flags['failure-threshold'],
      }),
    }
    if (Object.values(check).some((value) => hasPasswordInUrl(String(value)))) {
      this.fail('usage', 'the URL contains a password, which other users can see in a command line', {
        hint: prose`Add this check in the editor instead: ${homelab`autopilot edit`}`,
      })
    }

    const addition: Addition = {
      noun: 'health check for',
      name,
      insertions(settings) {
        const services = [...settings.services, ...settings.skipped]
        const asService = (fields: object) => [{keys: ['services'], value: [{name, ...fields, health_checks: [check]}]}]
        if (flags.new) {
          return checkName('service', name, services, 'Omit --new').map(() =>
            asService({type: 'generic', backup: false}),
          )
        }

        const service = settings.services.find((candidate) => candidate.name === name && !candidate.isGone)
        if (service === undefined) {
          const names = settings.services.map((other) => other.name)
          const hint = didYouMean(name, names) || 'To create a service that is only monitored, add --new'
          return fail('not-found', `service "${name}" not found in ${settings.file}`, {hint})
        }

        // With `guests: all`, a guest has no entry until it needs settings of its own.
        if (fileWithService(settings.file, name) === undefined) {
          return ok(asService({type: service.type, vmid: service.vmid}))
        }

        return ok([{service: name, keys: ['health_checks'], value: [check]}])
      },
      async test({programs, settings}) {
        if (kind === push) return ok('the check waits for the first report of your script')

        const added = checksOf(settings, name).at(-1)!
        const problem = await probe(checkKindOf(added), added, programs)
        if (problem === undefined) return ok(`the ${kind.type} check passes`)
        if (problem.kind === 'redirected') {
          return fail('check-failed', checkText(problem), {hint: 'That host answers even if the application is down'})
        }

        return fail('check-failed', `the ${kind.type} check fails: ${checkText(problem)}`)
      },
      next:
        kind === push
          ? ['print the URL for your script', homelab`autopilot push-url ${name}`]
          : [`run all checks of ${name}`, homelab`autopilot check ${name}`],
    }
    const before = checksOf(await this.settingsWithGuests(), name)
    const after = checksOf(await this.settingsWith(addition), name)
    if (after.slice(0, -1).some((other) => isDeepStrictEqual(other, after.at(-1)))) {
      this.fail('already-exists', `${name} already has this ${kind.type} check`)
    }

    if (after.length > before.length + 1) await this.warning(`this also turns on the built-in check of ${name}`)

    return this.add(addition, flags)
  }
}

function checksOf({monitoring}: AutopilotSettings, service: string): readonly HealthCheck[] {
  return monitoring.services.find(({name}) => name === service)?.checks ?? []
}
