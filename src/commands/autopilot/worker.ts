import {Readable} from 'node:stream'
import {AutopilotCommand} from '../../autopilot/cli/command.js'
import type {Assignment, WorkerMessage} from '../../autopilot/cli/workers.js'
import {loadSnapshot} from '../../autopilot/config/load.js'
import type {Autopilot} from '../../autopilot/core/autopilot.js'
import type {ProcessGroupListener} from '../../autopilot/core/programs/program.js'
import {performChore} from '../../autopilot/server/daemon/chores.js'
import {executeRun} from '../../autopilot/server/daemon/execute.js'
import {CommandError} from '../../cli/command-error.js'
import {receiver} from '../../cli/process/detached.js'
import {limitHeapGrowth} from '../../cli/process/heap.js'
import {defined} from '../../domain/defined.js'
import type {Prose} from '../../domain/text/advice.js'

/** How long a signal makes the worker wait for the daemon, which may have got the same signal. */
const DAEMON_REACTION_MS = 3000

export default class AutopilotWorker extends AutopilotCommand {
  static override hidden = true
  static override summary = 'Execute one run for the daemon, which starts this command itself.'
  static override examples = ['<%= config.bin %> <%= command.id %>']

  protected override readonly hasOwnLog = true
  protected override readonly memoryFallbackNote = 'the run continues, but old backups are kept'
  protected override readonly onProcessGroup: ProcessGroupListener = (id, ended) => {
    this.#send({type: 'group-started', id})
    void ended.then(() => this.#send({type: 'group-ended', id}))
  }

  async run() {
    this.#ignoreSignals()
    await this.parse(AutopilotWorker)
    limitHeapGrowth()
    const {stdin} = this.runtime
    if (stdin.isTTY) this.fail('usage', 'only the daemon starts this command')

    const receive = receiver(Readable.from(stdin))
    this.#send({type: 'hello', version: this.config.version})
    const assignment = await receive<Assignment>()
    if (assignment === undefined) return this.present({}, {text: ''})

    const autopilot = await this.#open(assignment)
    let hasEnded = false
    void receive().then(() => {
      if (hasEnded) return

      this.#send({type: 'stopping'})
      this.interruption.stop('terminated')
    })
    this.#send({type: 'begun'})
    const {order} = assignment
    const log = (text: string): void => this.#send({type: 'log', text})
    // If the database has failed during the run, the daemon cannot see its alerts.
    const deliver = async () => (autopilot.state.isTemporary ? this.deliver(autopilot) : this.#send({type: 'alerts'}))
    await ('run' in order
      ? executeRun(autopilot, order, this.signal, {log, deliver})
      : performChore(autopilot, order, log))
    hasEnded = true
    this.#send({type: 'ended'})
    return this.present({}, {text: ''})
  }

  override async warning(text: Prose): Promise<void> {
    this.#send({type: 'log', text: `warning: ${String(this.hints.adapt(text))}`})
  }

  protected override async forwardingTarget(): Promise<undefined> {
    return undefined
  }

  protected override async catch(error: Error): Promise<void> {
    if (this.runtime.stdin.isTTY) return super.catch(error)
    if (this.signal.aborted) return

    this.#send({type: 'error', text: error instanceof CommandError ? error.message : (error.stack ?? error.message)})
    // Programs and timers of the broken run would keep the process alive.
    this.onClose(() => this.runtime.exit(1))
  }

  async #open({snapshot, stateDir}: Assignment): Promise<Autopilot> {
    const {stateDir: _, ...settings} = this.unwrap(loadSnapshot(this.environment, snapshot, this.signal))
    const autopilot = await this.openWith({...settings, ...defined({stateDir})}, 'create')
    if (autopilot.state.isTemporary) this.fail('unexpected', 'another process cannot open the state database')
    return autopilot
  }

  /**
   * A terminal or an old systemd unit signals all processes, and the daemon then stops its workers. Counting both would skip the cleanup, as a
   * second Ctrl-C does.
   */
  #ignoreSignals(): void {
    this.interruption.unwatch()
    // The signal also kills the run's programs. That is no failure if the daemon's order to stop arrives first.
    const waitForDaemon = () => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, DAEMON_REACTION_MS)
    for (const signal of ['SIGHUP', 'SIGINT', 'SIGTERM'] as const) this.runtime.onSignal(signal, waitForDaemon)
  }

  #send(message: WorkerMessage): void {
    this.runtime.stdout.write(`${JSON.stringify(message)}\n`)
  }
}
