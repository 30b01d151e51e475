import path from 'node:path'
import {DAY_MS} from '../../../src/domain/time/duration.js'
import {ConfigFolder} from '../cli/config-folder.js'
import type {RunOutcome} from '../cli/run-command.js'
import type {TestCluster} from '../proxmox/cluster.js'
import {alertChannel, succeed, type Site} from './back-to-ok.js'

/** An installation that backs up the container `dns` of a simulated cluster, and uses the cluster's clock. */
export class GuestSite implements Site {
  readonly service = 'dns'
  readonly home = new ConfigFolder()
  readonly alertFile = path.join(this.home.path, 'alerts')
  env: Readonly<Record<string, string>> = {}

  constructor(readonly cluster: TestCluster) {
    this.configure({fallback_storage: 'nas'})
  }

  /** Writes the config file, with additional settings for the service. */
  configure(backup: object, service: object = {}): void {
    const services = [{name: this.service, type: 'lxc', ...service}]
    const config = {backup, notifications: [alertChannel(this.alertFile)], services}
    this.home.write('homelab-autopilot.yaml', JSON.stringify(config))
  }

  homelab(...argv: string[]): PromiseLike<RunOutcome> {
    const now = (): number => Math.floor(this.cluster.simulator.world.clock.nowMs())
    return this.cluster.run(argv, {configDir: this.home.path, env: this.env, runtime: {now}})
  }

  /** Runs a command line without quotes, and expects exit code 0. */
  run(line: string): Promise<RunOutcome> {
    return succeed(this, ...line.split(' '))
  }

  /** Lets a day pass, in which the Proxmox jobs run. */
  async nextDay(): Promise<void> {
    const {clock} = this.cluster.simulator.world
    await clock.advance(DAY_MS / 1000)
    // Timers fire in order: the scheduler's next round comes before the first, and its tasks end before the second.
    await new Promise<void>((resolve) => clock.every(60, resolve))
    await new Promise<void>((resolve) => clock.after(3600, resolve))
  }

  async stop(): Promise<void> {
    await this.cluster.stop()
    this.home.remove()
  }
}
