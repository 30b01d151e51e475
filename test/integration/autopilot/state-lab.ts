import {expect} from 'chai'
import sinon from 'sinon'
import type {ServiceStatus} from '../../../src/autopilot/backup/catalog/status.js'
import type {Autopilot} from '../../../src/autopilot/core/autopilot.js'
import {dashboard} from '../../../src/autopilot/server/dashboard/app.js'
import {BackupScans} from '../../../src/autopilot/server/dashboard/data/backup-scans.js'
import AutopilotStatus from '../../../src/commands/autopilot/status.js'
import {nextDue} from '../../../src/domain/job/last-run.js'
import {systemClock} from '../../../src/domain/time/clock.js'
import {demoBackups} from '../../../src/simulator/fixtures/demo-backups.js'
import type {Fixture} from '../../../src/simulator/fixtures/fixture.js'
import {MemoryCredentials} from '../../helpers/autopilot/memory-credentials.js'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {clientOf} from '../../helpers/proxmox/simulator-client.js'

export const HOUR = 3600
export const VMIDS = {wiki: 100, gallery: 200, shop: 201}
export const DATA_DISK = 'local-lvm:vm-100-disk-1,size=4G'
const SCHEDULE = '02:00'
const TOKEN = 'k'.repeat(43)

function container(hostname: 'gallery' | 'shop', node: string) {
  const vmid = VMIDS[hostname]
  const config = {hostname, memory: 256, onboot: 1, unprivileged: 1, rootfs: `local-lvm:vm-${vmid}-disk-0,size=8G`}
  return {type: 'lxc', vmid, node, running: true, config} as const
}

const WIKI = {name: 'wiki', agent: '1', boot: 'order=scsi0', scsi0: 'local-lvm:vm-100-disk-0,size=8G', scsi1: DATA_DISK}
const FIXTURE: Fixture = {
  ...demoBackups,
  backupJobs: [],
  guests: [
    {type: 'qemu', vmid: VMIDS.wiki, node: 'pve1', running: true, agent: true, config: WIKI},
    container('gallery', 'pve1'),
    container('shop', 'pve2'),
  ],
  storages: [
    ...demoBackups.storages!,
    {
      storage: 'attic',
      type: 'nfs',
      path: '/mnt/pve/attic',
      content: ['backup'],
      shared: 1,
      totalBytes: 2e12,
      options: {server: '192.0.2.21', export: '/dumps'},
    },
  ],
}

/** Three guests that a Proxmox job or the autopilot backs up to `nas` every night. Commands use the simulator's time. */
export class StateLab {
  private readonly folder = new ConfigFolder()

  private constructor(
    private readonly cluster: TestCluster,
    readonly owner: 'autopilot' | 'job',
  ) {}

  static async start(owner: StateLab['owner']): Promise<StateLab> {
    return new StateLab(await startCluster({fixture: FIXTURE, pveVersion: '9.3'}), owner)
  }

  get simulator() {
    return this.cluster.simulator
  }

  /** Schedules the backups, and makes the first ones. */
  async setUp(more: object = {}): Promise<void> {
    const settings = {
      timezone: await this.timeZone(),
      guests: 'all',
      backup: {storage: 'nas', schedule: SCHEDULE, retention: {keep_daily: 7}},
      ...more,
    }
    this.folder.write('homelab-autopilot.yaml', JSON.stringify(settings))
    // The history must not depend on the time or the weekday at which the test runs.
    await this.advanceTo('mon 12:00')
    await this.advanceTo('wed 12:00')
    if (this.owner === 'job') await this.addJob('nas')

    await this.night()
    await this.night()
  }

  async stop(): Promise<void> {
    await this.cluster.stop()
    this.folder.remove()
  }

  run(...argv: string[]) {
    return this.runAsText(...argv, '--json')
  }

  runAsText(...argv: string[]) {
    const sleep = async (ms: number, signal?: AbortSignal) => {
      // Long sleeps are timeouts, which must not fire. Short ones wait for the simulator.
      if (ms >= 10_000) return systemClock.sleep(ms, signal)

      await this.simulator.world.clock.sleep(ms / 1000)
      await this.simulator.advance(ms / 1000)
    }

    return this.cluster.run(argv, {
      configDir: this.folder.path,
      runtime: {now: () => this.now(), sleep},
    })
  }

  async post(path: string, params: Record<string, string>): Promise<void> {
    const reply = await clientOf(this.simulator).ask('POST', path, params)
    expect(reply.status, JSON.stringify(reply)).to.equal(200)
    await this.settle()
  }

  addJob(storage: string): Promise<void> {
    const options = {all: '1', compress: 'zstd', 'prune-backups': 'keep-daily=7'}
    return this.post('/cluster/backup', {id: `to-${storage}`, storage, schedule: SCHEDULE, ...options})
  }

  /** Lets the next backups run, and two more hours pass. */
  async night(): Promise<void> {
    await this.advanceTo(SCHEDULE)
    await this.settle()
    if (this.owner === 'autopilot') await this.run('autopilot', 'backup', 'run', '--poll-interval', '9s')

    await this.simulator.advance(2 * HOUR)
  }

  /** Waits until the nodes have started their due jobs, and all tasks have ended. */
  async settle(): Promise<void> {
    const {clock, store} = this.simulator.world
    do {
      await new Promise<void>((resolve) => clock.every(60, resolve))
      await clock.sleep(HOUR)
    } while ([...store.of('tasks').values()].some(({endtime}) => endtime === undefined))

    this.simulator.sendUpdates()
  }

  /** Runs `status`, and reads the dashboard from the same installation before the command closes its database. */
  async outputs() {
    let served!: Awaited<ReturnType<typeof readDashboard>>
    const sandbox = sinon.createSandbox()
    // The command has just scanned, and the dashboard's scan could outlive it.
    sandbox.stub(BackupScans.prototype, 'refresh').resolves()
    const run = sandbox.stub(AutopilotStatus.prototype, 'run')
    run.callsFake(async function (this: AutopilotStatus) {
      const result = await run.wrappedMethod.call(this)
      served = await readDashboard(await this.open())
      return result
    })
    try {
      const {exitCode, json, stdout} = await this.run('autopilot', 'status')
      expect(json(), stdout).to.be.an('array')
      return {exitCode, services: json<ServiceStatus[]>(), ...served}
    } finally {
      sandbox.restore()
    }
  }

  private now(): number {
    return Math.floor(this.simulator.world.clock.nowMs())
  }

  private async timeZone(): Promise<string> {
    return (await clientOf(this.simulator).ask('GET', '/nodes/pve1/time')).data.timezone
  }

  private async advanceTo(schedule: string): Promise<void> {
    const due = nextDue({schedule}, this.now(), await this.timeZone())!
    await this.simulator.advance((due - this.now()) / 1000 + 1)
  }
}

async function readDashboard(autopilot: Autopilot) {
  const app = dashboard(autopilot, {
    start: () => expect.fail('no run is started'),
    actions: {},
    onError: (error) => expect.fail(error.stack),
    assets: {script: '', style: ''},
    access: {credentials: new MemoryCredentials(TOKEN), hosts: ['127.0.0.1']},
  })
  const headers = {Host: '127.0.0.1', Authorization: `Bearer ${TOKEN}`}
  const get = async (path: string) => (await app.request(`http://127.0.0.1${path}`, {headers})).text()
  const api: ServiceStatus[] = JSON.parse(await get('/api/v1/services'))
  const metrics = await get('/metrics')
  const [, tone, title] = /<h1 class="headline">.*?href="#(\w+)".*?<\/svg>(.*?)<\/h1>/.exec(await get('/'))!
  return {api, metrics, headline: `${tone}: ${title}`}
}
