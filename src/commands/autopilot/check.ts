import {Args} from '@oclif/core'
import {reviewGuestDisks} from '../../autopilot/backup/guest-disks.js'
import {AutopilotCommand} from '../../autopilot/cli/command.js'
import {pushServices} from '../../autopilot/monitoring/checks/push.js'
import {lastReport} from '../../autopilot/monitoring/checks/reports.js'
import {haErrors} from '../../autopilot/monitoring/ha.js'
import {
  healthRows,
  resultsAbout,
  uncheckedRows,
  withUnstable,
  type HealthRow,
} from '../../autopilot/monitoring/health-rows.js'
import {Monitor, withDependencies} from '../../autopilot/monitoring/monitor.js'
import {flappingServices} from '../../autopilot/problems/flapping.js'
import {listFlags} from '../../cli/flags.js'
import {asPercent, asTime} from '../../cli/output/human.js'
import {EXIT_CODES} from '../../domain/failure.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {counted} from '../../domain/text/lines.js'

const MONTH_MS = 30 * 86_400_000
const BROKEN: ReadonlySet<string> = new Set(['down', 'failing', 'unknown', 'unreachable', 'unstable'])

export default class AutopilotCheck extends AutopilotCommand {
  static override summary = 'Run the health checks of services.'
  static override description = [
    'A failed health check is retried before the service is marked as down. Exits with code 10 if a service is not healthy. Without arguments, it also checks nodes, storages, quorum and HA resources, and warns about full disks in guests.',
    'The autopilot sends an alert when a service goes down and another when the service recovers. Services that fail only because a dependency is down do not send their own alerts.',
  ].join('\n\n')
  static override examples = ['<%= config.bin %> <%= command.id %>', '<%= config.bin %> <%= command.id %> nextcloud']
  static override args = {
    service: Args.string({description: 'Services to check. Default: all services.', ignoreStdin: true}),
  }
  static override strict = false
  static override flags = listFlags

  async run() {
    const {argv} = await this.parse(AutopilotCheck)
    const autopilot = await this.open()
    const {health, ledger, settings} = autopilot
    const {cluster, services} = settings.monitoring
    const chosen = argv.length === 0 ? services : await this.named(services, argv as string[])
    this.progress.start(`check ${counted(chosen.length, 'service')}`)
    const withCluster = cluster && argv.length === 0
    const checked = await autopilot.part(Monitor).check(withDependencies(chosen, services), this.signal, {withCluster})
    const isReachable = checked.some(({kind, state}) => kind === 'api' && state === 'up')
    const ha = withCluster && isReachable ? await haErrors(autopilot) : []
    const fullDisks = withCluster && isReachable ? await reviewGuestDisks(autopilot, this.signal, {isAsked: true}) : []
    this.progress.stop()
    if (this.signal.aborted) this.fail('interrupted', 'interrupted')

    for (const {advice, message} of fullDisks) await this.warning(prose`${message}. ${advice}`)
    if (argv.length === 0) await this.warnAboutUnlistedGuests(autopilot)

    await this.deliver(autopilot)
    const uptime = health.uptime(this.runtime.now() - MONTH_MS, this.runtime.now())
    const pushed = pushServices(settings)
    const results = healthRows(argv.length === 0 ? checked : resultsAbout(chosen, checked), uptime).map((row) => {
      const report = pushed.includes(row.name) ? lastReport(autopilot.state, row.name) : undefined
      return report === undefined ? row : {...row, reportedAt: report.reportedAt}
    })
    const open = ledger
      .open()
      .filter(({subject}) => argv.length === 0 || chosen.some(({name}) => name === subject.service))
    const rows: (Omit<HealthRow, 'since'> & Partial<HealthRow>)[] = [
      ...ha,
      ...withUnstable(results, open, flappingServices(ledger, settings.cooldownMs, this.runtime.now())),
      ...uncheckedRows(open, checked),
    ]
    if (rows.some(({state}) => BROKEN.has(state))) this.endWith(EXIT_CODES['check-failed'])
    return this.present(rows, {
      columns: [
        {key: 'name'},
        {key: 'state'},
        {key: 'responseMs', header: 'RESPONSE', format: (ms) => `${String(ms)} ms`, align: 'right'},
        {key: 'uptime', format: asPercent, align: 'right'},
        {key: 'since', format: asTime},
        {key: 'reportedAt', header: 'LAST REPORT', format: asTime, default: rows.some(({reportedAt}) => reportedAt)},
        {key: 'cause'},
        {key: 'problem', isText: true, isFootnote: true},
      ],
      empty: prose`nothing to check. To add a health check: ${homelab`autopilot add check`}`,
    })
  }
}
