import {once} from 'node:events'
import {expect} from 'chai'
import {GIB} from '../../../src/domain/units.js'
import {demo} from '../../../src/simulator/fixtures/demo.js'
import {setOptions} from '../../../src/simulator/guest/guests.js'
import {volumeKey, type VolumeRecord} from '../../../src/simulator/kernel/state.js'
import {Figures, isShared} from '../../../src/simulator/views/node-figures.js'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import type {RunningCommand} from '../../helpers/cli/run-command.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

/** These timers run beside each request, and must not move the clock. */
const SLOW_ANSWER_MS = [10_000, 15_000]
const SHOP = {name: 'shop', memory: '512', agent: '1', boot: 'order=scsi0', scsi0: 'thin:vm-500-disk-0,size=32G'}
const FILES = {hostname: 'files', ostype: 'debian', unprivileged: 1, rootfs: 'thin:vm-600-disk-0,size=32G'}

/**
 * A cluster with the pool `thin`, which holds the stopped VM `shop` (500) and container `files` (600) on pve1. Each has
 * a disk of 32 GiB with 4 GiB of data. Time passes only while a command sleeps.
 */
export class ThinPoolLab {
  readonly home = new ConfigFolder()
  /** The least free space since `leave`. */
  minFreeBytes = Infinity
  /** Called whenever time has passed. */
  onTick = (): unknown => undefined
  #pool = {storage: 'thin', node: 'pve1'}

  private constructor(readonly cluster: TestCluster) {}

  static async start(): Promise<ThinPoolLab> {
    const pool = demo.storages!.find(({type}) => type === 'lvmthin')!
    const thin = {...pool, storage: 'thin', totalBytes: 100 * GIB, options: {thinpool: 'thin', vgname: 'pve'}}
    const guests = [
      {vmid: 500, type: 'qemu', node: 'pve1', agent: true, config: SHOP},
      {vmid: 600, type: 'lxc', node: 'pve1', config: FILES},
    ] as const
    const fixture = {...demo, storages: [...demo.storages!, thin], guests: [...demo.guests!, ...guests]}
    const lab = new ThinPoolLab(await startCluster({fixture, speed: 'stepped'}))
    lab.editVolumes('thin', {used: 4 * GIB})
    const services = [{name: 'shop', type: 'vm'}]
    lab.home.write('homelab-autopilot.yaml', JSON.stringify({backup: {storage: 'nas'}, services}))
    return lab
  }

  async stop(): Promise<void> {
    await this.cluster.stop()
    this.home.remove()
  }

  readonly clock = {
    now: () => Math.floor(this.cluster.simulator.world.clock.nowMs()),
    sleep: async (milliseconds: number, signal?: AbortSignal) => {
      if (signal?.aborted === false && SLOW_ANSWER_MS.includes(milliseconds)) return void (await once(signal, 'abort'))

      await this.cluster.simulator.advance(milliseconds / 1000)
      this.minFreeBytes = Math.min(this.minFreeBytes, this.freeBytes)
      await this.onTick()
    },
  }

  run(line: string): RunningCommand {
    return this.cluster.run(line.split(' '), {
      configDir: this.home.path,
      runtime: this.clock,
      stdin: 'demo-esxi-password',
    })
  }

  /** Runs a command, checks its exit code, and returns its output. */
  async expectExit(exitCode: number, line: string): Promise<string> {
    const outcome = await this.run(line)
    expect(outcome.exitCode, `${line}\n${outcome.stdout}${outcome.stderr}`).to.equal(exitCode)
    return outcome.stdout + outcome.stderr
  }

  /** Backs up a guest, and then empties it. The default archive is so small that a guess is far too low. */
  async backUp(guest: string, archiveGib = 0.25): Promise<void> {
    await this.expectExit(0, `backup run ${guest} --storage nas`)
    this.editVolumes('nas', {size: archiveGib * GIB})
    this.editVolumes('thin', {used: GIB / 8})
  }

  /** Empties the logs of all tasks, so that the size of a backup's data is a guess. */
  loseLogs(): void {
    const {store} = this.cluster.simulator.world
    for (const {upid} of store.of('tasks').values()) store.of('taskLogs').put(upid, [])
  }

  /** Sets the configured size of both guests' disks. By default, it is smaller than the data in their backups. */
  shrinkDisks(size = '512M'): void {
    const {world} = this.cluster.simulator
    setOptions(world, 500, {scsi0: `thin:vm-500-disk-0,size=${size}`})
    setOptions(world, 600, {rootfs: `thin:vm-600-disk-0,size=${size}`})
  }

  /** Changes the volumes of both guests on a storage. */
  editVolumes(storage: string, change: Partial<VolumeRecord>): void {
    const volumes = this.cluster.simulator.world.store.of('volumes')
    for (const volume of [...volumes.values()]) {
      if (volume.storage === storage && [500, 600].includes(volume.vmid ?? 0)) volumes.update(volumeKey(volume), change)
    }
  }

  /** Sets the free space of a pool, which is watched from then on. */
  leave(freeGib: number, {node = 'pve1', storage = 'thin'} = {}): void {
    this.#pool = {storage, node}
    const storages = this.cluster.simulator.world.store.of('storages')
    const key = isShared(storages.get(storage)!) ? '' : node
    const others = storages.get(storage)?.filled?.[key] ?? 0
    storages.update(storage, {filled: {[key]: others + this.freeBytes - freeGib * GIB}})
    this.minFreeBytes = this.freeBytes
  }

  get freeBytes(): number {
    const {world} = this.cluster.simulator
    return new Figures(world).storage(world.store.of('storages').get(this.#pool.storage)!, this.#pool.node).avail
  }

  isRunning(vmid: number): boolean {
    return this.cluster.simulator.world.store.of('guests').get(vmid)?.run !== undefined
  }

  /** The exit status of each restore task so far; undefined while it runs. */
  restores(): (string | undefined)[] {
    const tasks = [...this.cluster.simulator.world.store.of('tasks').values()]
    return tasks.filter(({type}) => type.endsWith('restore')).map(({status}) => status)
  }

  /** Acts once, as soon as a task of this type runs. The command's clock stands still meanwhile. */
  whenTask(type: string, act: () => Promise<unknown>): void {
    this.onTick = async () => {
      const tasks = [...this.cluster.simulator.world.store.of('tasks').values()]
      if (!tasks.some((task) => task.type === type && task.status === undefined)) return

      this.onTick = () => {}
      await act()
    }
  }

  /** Acts once, as soon as the first restore task has a status. */
  whenRestore(status: 'OK' | undefined, act: () => void): void {
    this.onTick = () => {
      if (!this.restores().includes(status)) return

      this.onTick = () => {}
      act()
    }
  }
}
