import path from 'node:path'

import {limitHeapGrowth} from '../../cli/process/heap.js'
import {CredentialCommand} from '../../autopilot/cli/access/command.js'
import {actionsOf} from '../../autopilot/cli/actions.js'
import {
  serveFlags,
  addressOf,
  dashboardAssets,
  dashboardUrls,
  usesTls,
  type ServeFlags,
} from '../../autopilot/cli/serve.js'
import type {Certificate} from '../../domain/access/certificate.js'
import {defined} from '../../domain/defined.js'
import {SettingsWatch} from '../../autopilot/cli/settings-watch.js'
import {Daemon} from '../../autopilot/daemon/daemon.js'
import {LogFile} from '../../autopilot/cli/log-file.js'
import type {KnownGuest} from '../../autopilot/settings/known-guest.js'
import {NO_CHANNEL} from '../../autopilot/settings/notification.js'
import type {AutopilotSettings} from '../../autopilot/settings/settings.js'

/** Time for running work to record its state when the daemon is stopped. */
const LAST_MS = 700

export default class AutopilotServe extends CredentialCommand {
  static override summary = 'Run the autopilot daemon and serve the dashboard.'
  static override description = [
    'Runs backups, restore tests, updates and health checks on the schedules in the autopilot config file. The autopilot daemon stays in the foreground until you stop it. To run the autopilot daemon as a systemd service, use `homelab autopilot install`.',
    'By default, the dashboard is at http://127.0.0.1:8417 and accepts connections only from this machine. In a terminal, the command prints a login link for the dashboard. Without a terminal, the command prints the path of the file that holds the dashboard token.',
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

  protected override readonly needsGuests = 'later'
  protected override readonly unrecorded = 'backups and checks continue, but updates wait and old backups are kept'

  private readonly logFile = new LogFile(
    () => this.runtime.now(),
    (problem) => void super.warning(problem),
  )

  async run(): Promise<object> {
    const {flags} = await this.parse(AutopilotServe)
    // The daemon is mostly idle, so its memory matters more than its CPU time.
    limitHeapGrowth(0)
    const {host, port} = addressOf(flags.listen)
    const autopilot = await this.open('create')
    const {daemons} = autopilot.state
    this.unwrap(daemons.register(autopilot.settings.file))
    this.onClose(() => daemons.unregister())
    const reader = {
      load: (guests?: readonly KnownGuest[]) => this.load({...(guests && {guests}), onUnapproved() {}}),
      // The state stays where it is until the next start.
      open: ({stateDir: _, ...settings}: AutopilotSettings) =>
        this.openWith({...settings, ...defined({stateDir: autopilot.settings.stateDir})}, 'create'),
    }
    const watch = new SettingsWatch(autopilot, reader, this.environment)
    this.logFile.path = autopilot.settings.logFile
    const log = (text: string): void => {
      this.logFile.write(text)
      this.note(text)
      this.progress.stop()
    }
    const daemon = new Daemon(autopilot, log, async () => {
      const next = await watch.next()
      if (next !== undefined) this.logFile.path = next.settings.logFile
      return next
    })
    const credentials = await this.credentials()
    const token = credentials.prepare()
    const certificate = usesTls(flags) ? await this.certificate(flags) : undefined
    const {startDashboard} = await import('../../autopilot/dashboard/server.js')
    const server = await this.unwrap(
      startDashboard(
        autopilot,
        {
          start: (kind, services) => daemon.start(kind, services, this.signal),
          actions: actionsOf(autopilot, {
            start: (kind, service) => daemon.start(kind, [service], this.signal),
            restore: (service, order) => daemon.restore(service, order, this.signal),
            home: this.environment.home,
            fileWords: this.fileWords,
          }),
          onError: (error) => log(`dashboard: ${error.stack ?? error.message}`),
          assets: dashboardAssets(this.config.root),
          access: {credentials, hosts: [host, 'localhost', ...(flags.host ?? [])], isReadOnly: flags['read-only']},
        },
        {host, port, certificate},
      ),
    )
    this.onClose(() => server.close())
    const urls = dashboardUrls(server.url, flags)
    daemons.setDashboard({urls, fingerprint: certificate?.fingerprint})
    this.logFile.write(`started homelab ${this.config.version}, dashboard: ${urls.join(' ')}`)
    this.announce(urls, token, path.join(await this.stateFolder(), 'dashboard-token'))
    if (certificate !== undefined) this.line(`certificate fingerprint (SHA-256): ${certificate.fingerprint}`)
    if (autopilot.settings.channels.length === 0) await this.warning(NO_CHANNEL)
    for (const warning of autopilot.settings.warnings) await this.warning(warning)
    const working = daemon.run(this.signal)
    if (!this.signal.aborted) await new Promise((resolve) => this.signal.addEventListener('abort', resolve))
    if (this.runtime.stdout.isTTY) this.note('stopped: nothing is backed up or checked until the next start')
    this.logFile.write('stopping')
    await server.close()
    // Interrupted runs record their progress, and are continued at the next start.
    const ended = new AbortController()
    void working.then(() => ended.abort())
    await this.runtime.sleep(LAST_MS, ended.signal)
    await this.interruption.lastWork()
    if (!ended.signal.aborted) this.runtime.exit(0)
    return this.present({url: `${urls[0]}/`}, {text: ''})
  }

  override async warning(text: string): Promise<void> {
    this.logFile.write(`warning: ${text}`)
    await super.warning(text)
  }

  private async certificate(flags: ServeFlags): Promise<Certificate> {
    const {certificateFor} = await import('../../autopilot/cli/access/tls.js')
    const [folder, now] = [await this.stateFolder(), this.runtime.now()]
    const onUnsaved = (problem: string): void => void this.warning(problem)
    return this.unwrap(certificateFor(flags, {...this.environment, folder, now, onUnsaved}))
  }

  /** Prints the addresses of the dashboard. The token is for a terminal only: other output is kept, e.g. by Docker or the journal. */
  private announce(urls: readonly string[], token: string, tokenFile: string): void {
    const {isTTY} = this.runtime.stdout
    for (const url of urls) this.line(`dashboard: ${url}/${isTTY ? `?token=${token}` : ''}`)
    if (!isTTY)
      this.line(`to log in, run "homelab autopilot dashboard${this.fileWords}", or use the token in ${tokenFile}`)
  }
}
