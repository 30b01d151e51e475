import {Args} from '@oclif/core'
import {auditIfDue} from '../../autopilot/backup/audit/run.js'
import {clusterFindings, needsAttention, serviceStatus} from '../../autopilot/backup/catalog/status.js'
import type {Survivor} from '../../autopilot/backup/catalog/survival.js'
import {reviewMisnamedImages} from '../../autopilot/backup/misnamed-images.js'
import {reviewRestoreAccess} from '../../autopilot/backup/restore-access.js'
import {closeSuperseded} from '../../autopilot/backup/review-problems.js'
import {INTERACTIVE_BYTES, listPaused, refreshTargets} from '../../autopilot/backup/verify.js'
import {AutopilotCommand} from '../../autopilot/cli/command.js'
import {statusNotes, statusReminders, withBackupProblem} from '../../autopilot/cli/output/findings.js'
import {readableCopyWarnings} from '../../autopilot/cli/output/readable-copies.js'
import {statusColumns} from '../../autopilot/cli/output/status-columns.js'
import {survivorColumns} from '../../autopilot/cli/output/survivors.js'
import {ambiguityWarnings} from '../../autopilot/config/load.js'
import {Transfers} from '../../autopilot/core/runs/transfers.js'
import {typeLabel} from '../../autopilot/core/settings/settings.js'
import {bundleTargets, copyTargets, primaryTarget} from '../../autopilot/core/settings/target.js'
import {currentHealth} from '../../autopilot/monitoring/current-health.js'
import {reviewStop} from '../../autopilot/monitoring/stops.js'
import {secretsWarnings} from '../../autopilot/platforms/proxmox/secrets-volume.js'
import {Survival} from '../../autopilot/restore/survival/survival.js'
import {reportDaemon} from '../../autopilot/setup/install/daemon-report.js'
import {reviewNodeReboots} from '../../autopilot/updates/nodes/reboots.js'
import {reviewReboots} from '../../autopilot/updates/reboots.js'
import {listFlags, textFlag} from '../../cli/flags.js'
import {compact} from '../../domain/compact.js'
import {EXIT_CODES} from '../../domain/failure.js'
import {homelab, joinProse, prose} from '../../domain/text/advice.js'

export default class AutopilotStatus extends AutopilotCommand {
  static override summary = 'Show the health and latest backup of each service.'
  static override description = [
    'Checks each backup at the destination where it is stored. A backup that cannot be checked is shown as unverified and counts as a problem. Exits with code 10 if any service has a problem, or is pending because it has no backup yet.',
    'Open findings, warnings such as a needed reboot, and problems of nodes and storages are listed below the table, each with its next step. To close a notice, use `homelab autopilot ack`.',
    'The HEALTH column shows the result of the last health check, or unknown if that result is out of date. The output also says whether the autopilot daemon is running on this machine. A warning, and the JSON field daemonOutdated, say if the daemon is older than this program or its systemd unit is outdated. That does not change the exit code.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> nextcloud',
    `<%= config.bin %> <%= command.id %> --jq '.[] | select(.state != "ok").name'`,
  ]
  static override args = {
    service: Args.string({description: 'Service to show. Default: all services.', ignoreStdin: true}),
  }
  static override flags = {
    ...listFlags,
    lost: textFlag(
      'Show what would come back after the loss of a node, storage, backup destination, this machine (this-computer) or your whole site (home).',
      'PLACE',
    ),
  }

  protected override readonly queryKind = 'details'
  protected override readonly needsGuests = 'quick'

  async run() {
    const {args, flags} = await this.parse(AutopilotStatus)
    const autopilot = await this.open()
    const {catalog, health, settings, state, testRecord, timing} = autopilot
    const asked = args.service === undefined ? settings.services : await this.named(settings.services, [args.service])
    this.progress.start('check the backups')
    // With --lost, include services whose backups are now disabled, because their old backups may survive.
    const services = asked.filter(({backup, name}) => backup || (flags.lost !== undefined && catalog.hasReplicas(name)))
    const copies = copyTargets(settings, services)
    const stored = asked.filter((service) => service.isGone || services.includes(service))
    const primaries = stored.map((service) => primaryTarget(settings, service))
    await refreshTargets(autopilot, [...primaries, ...copies, ...bundleTargets(settings)], INTERACTIVE_BYTES)
    // The forecast may count on the copies at a paused destination only if they still exist.
    if (flags.lost !== undefined) await listPaused(autopilot, copies)

    await reviewRestoreAccess(autopilot)
    await Promise.all(asked.map(({name}) => reviewStop(autopilot, name)))
    if (flags.lost === undefined) {
      await Promise.all([
        auditIfDue(autopilot, {isAsked: true}),
        reviewReboots(autopilot, asked),
        reviewNodeReboots(autopilot),
        reviewMisnamedImages(autopilot, asked),
      ])
      closeSuperseded(autopilot)
    }

    this.progress.stop()
    // Unapproved config changes are a problem: a newly added service gets no backups, and without the daemon no alert
    // reports that.
    if (settings.approved?.isCurrent === false) this.endWith(EXIT_CODES['check-failed'])

    for (const warning of ambiguityWarnings(settings)) await this.warning(warning)
    if (flags.lost !== undefined) {
      const only = args.service === undefined ? undefined : asked
      return this.showLeft(await this.unwrap(new Survival(autopilot).after(flags.lost, only)))
    }

    await this.warnAboutUnlistedGuests(autopilot)

    for (const warning of await readableCopyWarnings(settings, this.environment)) await this.warning(warning)

    for (const warning of await secretsWarnings(autopilot)) await this.warning(warning)

    for (const reminder of await statusReminders(autopilot, copies, this.environment)) this.note(reminder)

    await this.deliver(autopilot)
    const output = {isLocal: flags.local, isTable: this.format === 'table'}
    const daemon = await reportDaemon(this, autopilot, output)
    const checked = currentHealth(health.last().values(), settings.monitoring, timing.now())
    const transfers = autopilot.part(Transfers).all()
    const statuses = serviceStatus({catalog, settings, state, testRecord, transfers}, timing.now(), checked)
    const all = statuses.map((row) => ({...(output.isTable ? withBackupProblem(row) : row), ...daemon}))
    const rows = args.service === undefined ? all : await this.named(all, [args.service])
    if (rows.some((row) => needsAttention(row))) this.endWith(EXIT_CODES['check-failed'])

    const typeLabels = new Map(asked.map((service) => [service.name, typeLabel(service)]))
    const isOne = args.service !== undefined
    const shown = this.present(isOne ? rows[0]! : rows, {
      columns: statusColumns(rows, typeLabels, isOne, output.isTable && this.runtime.stdout.isTTY),
      empty: prose`no services in the config file. To add one: ${homelab`autopilot add folder`}`,
    })
    // Print the findings when the command closes, so that they appear below the table.
    const problems = flags.columns === undefined ? compact(rows.map(({problem}) => problem)) : []
    const outside = isOne ? [] : autopilot.ledger.infrastructure()
    const findings = statusNotes(rows, problems.map(String), isOne ? [] : clusterFindings(autopilot), outside)
    if (this.format === 'table' && findings.length > 0) {
      this.onClose(() => this.note(prose`\n${joinProse(findings, '\n\n')}`))
    }

    return shown
  }

  private showLeft(rows: readonly Survivor[]) {
    if (rows.some((row) => needsAttention(row))) this.endWith(EXIT_CODES['check-failed'])
    return this.present(rows, {
      columns: survivorColumns(rows),
      nameKey: 'service',
      empty: prose`no services in the config file. To add one: ${homelab`autopilot add folder`}`,
    })
  }
}
