import {actionsOf} from '../../autopilot/cli/actions.js'
import {loginDigest} from '../../autopilot/cli/cluster-context.js'
import {CredentialCommand} from '../../autopilot/cli/credential-command.js'
import {DaemonLog} from '../../autopilot/cli/log/file.js'
import {recentEntries} from '../../autopilot/cli/log/reader.js'
import {dashboardLines} from '../../autopilot/cli/login-link.js'
import {
  listenAddressOf,
  allowedHosts,
  dashboardAssets,
  dashboardUrls,
  serveFlags,
  startWarnings,
  usesTls,
} from '../../autopilot/cli/serve.js'
import {Workers} from '../../autopilot/cli/workers.js'
import {Daemon} from '../../autopilot/server/daemon/daemon.js'
import {LoginWatch} from '../../autopilot/server/daemon/login-watch.js'
import {SettingsWatch, type Reader} from '../../autopilot/server/daemon/settings-watch.js'
import {installedUnit} from '../../autopilot/setup/install/install.js'
import {STOP_SECONDS} from '../../autopilot/setup/install/systemd-unit.js'
import {limitHeapGrowth} from '../../cli/process/heap.js'
import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import type {Prose} from '../../domain/text/advice.js'

/** How long running jobs get to save their progress when the daemon is stopped. */
const SHUTDOWN_MS = 700
/** How long the daemon waits for its workers to resume applications. It exits before systemd would kill it. */
const CLEANUP_MS = (STOP_SECONDS - 10) * 1000

export default class AutopilotServe extends CredentialCommand {
  static override summary = 'Run the autopilot daemon and serve the dashboard.'
  static override description = [
    'Runs backups, restore tests, updates and health checks on the schedules in the autopilot config file. The autopilot daemon stays in the foreground until you stop it. To run the autopilot daemon as a systemd service, use `homelab autopilot install`. Exits with code 6 if another daemon already uses the same state folder.',
    'By default, the dashboard is at http://127.0.0.1:8417 and accepts connections only from this machine. In a terminal, the command prints a login link for the dashboard. To get another link later, run `homelab autopilot dashboard`.',
    'On a network address, the dashboard uses HTTPS. Without --tls-cert, the daemon creates a self-signed certificate and prints its fingerprint.',
    'The autopilot daemon also serves an HTTP API and Prometheus metrics. Create a bearer token for each client with `homelab autopilot token create`.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    {
      description: 'Make the dashboard available on your network',
      command: '<%= config.bin %> <%= command.id %> --listen 0.0.0.0:8417 --host lab.lan',
    },
  ]
  static override flags = serveFlags

  protected override readonly needsLinux = 'backup'
  protected override readonly needsGuests = 'later'
  protected override readonly memoryFallbackNote =
    'backups and checks continue, but updates wait and old backups are kept'

  protected override readonly hasOwnLog = true
  protected override readonly endsOnSignal = true
  private readonly daemonLog = new DaemonLog(
    () => this.runtime.now(),
    (problem) => void super.warning(problem),
  )

  async run() {
    const {flags} = await this.parse(AutopilotServe)
    // The daemon is mostly idle, so its memory matters more than its CPU time.
    limitHeapGrowth(0)
    const autopilot = await this.open('create')
    const folder = await this.stateFolder()
    this.daemonLog.stateFolder = folder
    this.daemonLog.logFile = autopilot.settings.logFile
    const {daemons} = autopilot.state
    this.unwrap(daemons.lock(folder))
    const origin = {version: this.config.version, unitDigest: installedUnit(this.environment)?.digest}
    this.unwrap(daemons.register(origin))
    this.onClose(() => daemons.unregister())
    const reader: Reader = {
      load: (guests) => this.load({...(guests && {guests}), onUnapproved() {}}),
      // Ignore a changed `state_dir` until the daemon restarts.
      open: ({stateDir: _, ...settings}) =>
        this.openWith({...settings, ...defined({stateDir: autopilot.settings.stateDir})}, 'create'),
    }
    const watch = new SettingsWatch(autopilot, reader, this.environment)
    const log = (text: string): void => {
      this.daemonLog.write(text)
      this.note(text)
    }

    const loginWatch = await LoginWatch.start(() =>
      loginDigest(this.environment, autopilot.settings, this.globals.context),
    )
    const changed = async () => {
      const next = await watch.next()
      if (next !== undefined) this.daemonLog.logFile = next.settings.logFile

      const hasNewLogin = await loginWatch.hasChanged()
      return next ?? (hasNewLogin ? autopilot.fresh() : undefined)
    }

    const daemon = new Daemon(autopilot, log, changed, this.#workers()?.execute)
    const credentials = await this.credentials()
    const token = credentials.prepare()
    const certificate = usesTls(flags) ? await this.certificate(flags) : undefined
    const {startDashboard} = await import('../../autopilot/server/dashboard/server.js')
    const server = await this.unwrap(
      startDashboard(
        autopilot,
        {
          start: (kind, services) => daemon.start(kind, services, this.signal),
          actions: actionsOf(autopilot, {
            start: (kind, service) => daemon.start(kind, [service], this.signal),
            restore: (service, order) => daemon.restore(service, order, this.signal),
            environment: this.environment,
            clusterContext: () => this.clusterContext(autopilot.settings),
          }),
          reloadSettings: async () => (watch.hasChanged() ? daemon.reload() : undefined),
          listBackups: () => daemon.listBackups(this.signal),
          readLog: () => recentEntries(folder),
          onError: (error) => log(`dashboard: ${error.stack ?? error.message}`),
          assets: dashboardAssets(this.config.root),
          access: {credentials, hosts: allowedHosts(flags, autopilot.settings), isReadOnly: flags['read-only']},
        },
        {...listenAddressOf(flags.listen), certificate},
      ),
    )
    this.onClose(() => server.close())
    const address = {urls: dashboardUrls(server.url, flags), fingerprint: certificate?.fingerprint}
    daemons.setDashboard(address)
    this.daemonLog.write(`started homelab ${this.config.version}, dashboard: ${address.urls.join(' ')}`)
    const login = {token, folder, isTerminal: this.runtime.stdout.isTTY}
    for (const line of dashboardLines(address, login, this.runtime.now())) this.paragraph(line)

    for (const warning of startWarnings(autopilot.settings)) await this.warning(warning)

    const working = daemon.run(this.signal)
    if (!this.signal.aborted) await new Promise((resolve) => this.signal.addEventListener('abort', resolve))
    if (this.runtime.stdout.isTTY) {
      this.note('stopped: no backups or health checks will run until you start the daemon again')
    }

    this.daemonLog.write('stopping')
    await server.close()
    // Interrupted runs record their progress, and are continued at the next start.
    const ended = new AbortController()
    void working.then(() => ended.abort())
    await this.runtime.sleep(SHUTDOWN_MS, ended.signal)
    await this.interruption.lastWork()
    if (!ended.signal.aborted) this.runtime.exit(0)
    return this.present({url: `${address.urls[0]}/`}, {text: ''})
  }

  #workers(): Workers | undefined {
    const {startWorker} = this.runtime
    if (startWorker === undefined) return undefined

    const fileFlag = this.file === undefined ? [] : [`--file=${this.file}`]
    const {context, debug, 'no-project': ignoresProject} = this.globals
    const flags = compact([
      context !== undefined && `--context=${context}`,
      debug && '--debug',
      ignoresProject && '--no-project',
    ])
    const start = () => startWorker(['autopilot', 'worker', ...fileFlag, ...flags])
    const workers = new Workers({version: this.config.version, start})

    const {lastWork} = this.interruption
    this.interruption.lastWork = async () => void (await Promise.all([lastWork(), workers.ended(CLEANUP_MS)]))
    return workers
  }

  override async warning(text: Prose): Promise<void> {
    this.daemonLog.write(`warning: ${String(text)}`)
    await super.warning(text)
  }

  /** Also logs an error that ends the daemon, so that `autopilot logs` shows why a systemd service does not start. */
  protected override async catch(error: Error): Promise<void> {
    // A stop during the start aborts its requests, which is no error.
    if (this.signal.aborted) return

    this.daemonLog.write(`error: ${error.message}`)
    return super.catch(error)
  }
}
