import type {SimulatorOptions} from '../../../src/simulator/start-simulator.js'
import {ConfigFolder} from '../cli/config-folder.js'
import type {RunningCommand} from '../cli/run-command.js'
import {startCluster, type TestCluster} from '../proxmox/cluster.js'
import {UpdatingGuests} from './updating-guests.js'

export const GOOD = 'mv new version'
export const BREAKS = `${GOOD}; rm works`

export interface BadUpdate {
  readonly postinst: string
  /** Settings of the update. */
  readonly more?: object
  readonly exit?: number
  /** The expected version after the update. */
  readonly version?: string
  readonly works?: boolean
}

export const BAD_UPDATES: Readonly<Record<string, BadUpdate>> = {
  'an update breaks the service': {postinst: BREAKS},
  'an update fails half-way': {postinst: 'rm works; exit 100'},
  'the service stops again after its start': {postinst: `${GOOD}; echo 2 >works`},
  'the service stops while it is watched': {postinst: `${GOOD}; echo 3 >works`},
  'a unit fails that ran before': {postinst: `${GOOD}; echo 'mail.service loaded failed failed' >units`},
  'the guest dies': {postinst: `${GOOD}; touch dead`},
  'the guest does not come back from a restart': {
    postinst: `${GOOD}; touch no-boot run/reboot-required`,
    more: {restart: true},
  },
  'an update fails, but the service works': {postinst: 'exit 100', exit: 7},
  'there is no way back': {postinst: BREAKS, more: {snapshot: false}, exit: 12, version: '2.0', works: false},
}

/** A cluster whose guests can be updated, and commands for which waiting takes no time. */
export class UpdateLab {
  now = Date.now()
  readonly folder = new ConfigFolder()

  private constructor(
    readonly cluster: TestCluster,
    readonly guests: UpdatingGuests,
    private readonly speed: SimulatorOptions['speed'],
  ) {}

  /** @param speed of tasks; at `instant`, none is running when a command is killed */
  static async start(speed: SimulatorOptions['speed'] = 'instant'): Promise<UpdateLab> {
    const guests = await UpdatingGuests.start()
    const cluster = await startCluster({speed})
    cluster.simulator.world.guestSystem = guests.system
    cluster.intercept = guests.follow
    return new UpdateLab(cluster, guests, speed)
  }

  async stop(): Promise<void> {
    await this.cluster.stop()
    this.guests.stop()
    this.folder.remove()
  }

  start(...argv: string[]): RunningCommand {
    return this.cluster.run(['autopilot', ...argv, ...(argv.includes('-o') ? [] : ['--json'])], {
      configDir: this.folder.path,
      env: this.guests.env,
      runtime: {
        now: () => this.now,
        sleep: async (milliseconds) => {
          this.now += Math.ceil(milliseconds)
          await this.guests.settle()
          // Guests boot on the clock of the server.
          if (milliseconds >= 1000 || this.speed === 'stepped') {
            await this.cluster.simulator.advance(milliseconds / 1000)
          } else {
            await new Promise(setImmediate)
          }
        },
      },
    })
  }

  async run(...argv: string[]) {
    const {exitCode, stdout} = await this.start(...argv)
    return {exitCode, result: JSON.parse(stdout)}
  }

  /** Runs a command, and returns its human-readable output. */
  async text(...argv: string[]): Promise<string> {
    return (await this.start(...argv, '-o', 'table')).stdout
  }

  snapshotsOf(vmid: number): string[] {
    return Object.keys(this.cluster.simulator.world.store.of('guests').get(String(vmid))?.snapshots ?? {})
  }

  /** Writes the config file for one guest with an updatable shop, and returns its VMID. */
  configure(postinst: string, update: object = {}, {name, type} = {name: 'db', type: 'vm'}): number {
    const all = [...this.cluster.simulator.world.store.of('guests').values()]
    const vmid = all.find(({config}) => (config['name'] ?? config['hostname']) === name)!.vmid
    const health_checks = [{type: 'http', url: this.guests.url(vmid)}]
    const service = {name, type, update: {strategy: 'apt', watch: '5s', ...update}, health_checks}
    this.folder.write('homelab-autopilot.yaml', JSON.stringify({services: [service]}))
    this.guests.add(vmid, postinst)
    this.guests.write(vmid, {units: 'mail.service loaded active running\n'})
    return vmid
  }
  /**
   * Writes the config file for a VM whose restore is tested as VM 99000.
   * @param check runs inside the test VM
   */
  configureTest(check?: object): void {
    const restore_testing = {health_checks: check === undefined ? [] : [check]}
    const services = [{name: 'db', type: 'vm', restore_testing}]
    this.folder.write(
      'homelab-autopilot.yaml',
      JSON.stringify({backup: {storage: 'nas', export_cluster: false}, services}),
    )
    this.guests.add(99_000, '')
  }
}
