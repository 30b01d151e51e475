import {Flags} from '@oclif/core'
import {heldBackUpdates} from '../../autopilot/backup/catalog/update-status.js'
import {AutopilotCommand, serviceArgs, runFlags} from '../../autopilot/cli/command.js'
import {updatePreviewText, UPDATES} from '../../autopilot/cli/output/runs.js'
import {offerUpdates} from '../../autopilot/cli/update-offer.js'
import type {Autopilot} from '../../autopilot/core/autopilot.js'
import {interruptedSteps} from '../../autopilot/core/runs/history.js'
import type {ServiceSettings} from '../../autopilot/core/settings/settings.js'
import {unreachableSourcesFailure} from '../../autopilot/updates/found.js'
import {previewUpdate} from '../../autopilot/updates/preview.js'
import {UpdateRuns} from '../../autopilot/updates/update.js'
import {countFlag, dryRunFlag} from '../../cli/flags.js'
import {asTime} from '../../cli/output/human.js'
import {summarizeResults, exitCodeOfResults} from '../../cli/output/results.js'
import {homelab, prose, sentences} from '../../domain/text/advice.js'
import {counted} from '../../domain/text/lines.js'
import {fanOut, type TargetResult} from '../../services/operation/fan-out.js'

export default class AutopilotUpdate extends AutopilotCommand {
  static override summary = 'Update services, with automatic rollback.'
  static override description = [
    'Takes a snapshot of each service, installs the updates and runs the health checks. For a Docker Compose project, an update makes a backup and keeps the old images instead of taking a snapshot. Services that are already unhealthy are not updated. Nor is a container that would lose data, such as a database outside its mounts.',
    'The service is rolled back (exit code 11) if its health checks do not pass within 5 minutes (update.start_timeout), or fail in the minute after that (update.watch). A rollback discards the data written since the snapshot. If a Compose project does not work with its old images either, its backup is restored. If a rollback is not possible, the error message explains how to recover (exit code 12).',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> --check',
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> nextcloud',
  ]
  static override args = serviceArgs
  static override strict = false
  static override flags = {
    check: Flags.boolean({
      description:
        'List available updates without installing them. The update check fails if a service or package source cannot be checked.',
      exclusive: ['dry-run', 'ignore-min-age'],
    }),
    'ignore-min-age': Flags.boolean({description: 'Also install updates that are newer than updates.min_age.'}),
    ...dryRunFlag,
    ...runFlags,
    parallel: countFlag({default: 1, description: 'Number of services to update in parallel.', max: 64}),
  }

  protected override readonly needsLinux = 'backup'

  async run() {
    const {argv, flags} = await this.parse(AutopilotUpdate)
    const {services: all} = await this.settingsWithGuests()
    const services =
      argv.length === 0 ? all.filter(({update}) => update !== undefined) : await this.named(all, argv as string[])
    // Fail if no service has updates configured. Otherwise the services would appear to be up to date.
    if (services.length === 0) {
      this.note(prose`no service is set up for updates; to change that: ${homelab`autopilot add updates`}`)
      return this.present(flags.check ? [] : summarizeResults<never>([], 0), {text: ''})
    }

    const ignoresAge = flags['ignore-min-age']
    const autopilot = await this.open(flags.check || flags['dry-run'] ? 'read' : 'create')
    if (flags['dry-run']) {
      return this.preview(services, (service) => previewUpdate(autopilot, service, ignoresAge), updatePreviewText)
    }

    const addArguments = this.format === 'table' ? await offerUpdates(this, autopilot, services, flags) : undefined
    if (addArguments !== undefined) return this.handOver('autopilot:add:updates', addArguments).then(() => ({}))

    const runs = autopilot.part(UpdateRuns)
    const {signal} = this
    const {parallel} = flags
    if (flags.check) return this.list(autopilot, services, parallel)

    const names = services.map(({name}) => name)
    for (const {run, service} of interruptedSteps(autopilot.state, 'update', names)) {
      this.note(
        prose`run ${run} has not finished the update of ${service}; to resume the run: ${homelab`autopilot resume ${run}`}`,
      )
    }

    return this.report(autopilot, services.length, UPDATES, (onDone, onPhase) =>
      runs.start(services, {ignoresAge, parallel, signal, onDone, onPhase}),
    )
  }

  private async list(autopilot: Autopilot, services: readonly ServiceSettings[], parallel: number) {
    const runs = autopilot.part(UpdateRuns)
    this.progress.start(`check for updates of ${counted(services.length, 'service')}`)
    const checked = await fanOut(
      services,
      ({name}) => name,
      (service) => runs.check(service, {isFresh: true}),
      {parallel, signal: this.signal},
    )
    this.progress.stop()
    await this.deliver(autopilot)
    // If some package sources could not be read, show the updates found but count the check as failed.
    const outcomes = checked.map((result): TargetResult<unknown> => {
      const error = result.ok ? unreachableSourcesFailure(result.value) : undefined
      return error === undefined ? result : {target: result.target, ok: false, error}
    })
    this.endWith(exitCodeOfResults(outcomes, services.length))
    const failed = outcomes.filter((result) => !result.ok)
    for (const {error, target} of failed) await this.warning(sentences(`${target}: ${error.message}`, error.hint))

    for (const service of autopilot.settings.updates.mode === 'apply' ? services : []) {
      const heldBack = heldBackUpdates(autopilot.state, service)
      if (heldBack !== undefined) await this.warning(prose`${service.name}: ${heldBack}`)
    }

    const unchecked = services.length - (outcomes.length - failed.length)
    const rows = checked.flatMap((result) =>
      result.ok ? result.value.map((update) => ({service: result.target, ...update})) : [],
    )
    return this.present(rows, {
      columns: [
        {key: 'service', whole: true},
        {key: 'name', header: 'UPDATE'},
        {key: 'installed'},
        {key: 'available'},
        {key: 'state', default: rows.some(({state}) => state !== undefined)},
        {
          key: 'waitingUntil',
          header: 'UNTIL',
          default: rows.some(({waitingUntil}) => waitingUntil !== undefined),
          format: asTime,
        },
        {key: 'reason', default: rows.some(({reason}) => reason !== undefined), isText: true},
      ],
      nameKey: 'service',
      empty:
        unchecked === 0
          ? 'no updates available'
          : `could not check ${unchecked} of ${counted(services.length, 'service')} for updates`,
    })
  }
}
