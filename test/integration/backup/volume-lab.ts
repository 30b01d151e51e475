import {expect} from 'chai'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {apiOn, type ApiWorld} from '../../helpers/proxmox/api-world.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {VolumeStamps} from '../../helpers/proxmox/volume-stamps.js'

type Options = Readonly<Record<string, number | string>>

export const VMID = 300
const DATA = 'photos'
const SYSTEMS = {
  qemu: {name: 'media', memory: 512, scsi0: 'local-lvm:4', ide2: 'local-lvm:cloudinit'},
  lxc: {
    hostname: 'media',
    ostemplate: 'local:vztmpl/debian-12-standard_12.7-1_amd64.tar.zst',
    rootfs: 'local-lvm:4',
    unprivileged: 1,
  },
}

/** The history of one volume. */
export interface Kind {
  readonly type: 'lxc' | 'qemu'
  /** The options of the guest at the time of its backup and its snapshot. */
  readonly before?: Options
  /** The changes since then. */
  readonly since?: readonly Options[]
  /** Where the volume is now. */
  readonly slot: string
}

/** The client commands in an output, without the program's name and without quotes. */
function commandsIn(output: string): string[] {
  return output.replaceAll("'", '').match(/(?<=homelab )proxmox .*?(?= &&|[.;] |$)/gm) ?? []
}

/** A stopped guest with a backup, the snapshot `before`, and a volume whose data is newer than both. */
export class VolumeLab {
  readonly stamps: VolumeStamps
  /** The ID or path of that volume. */
  volume = ''
  readonly home = new ConfigFolder()
  private readonly root: ApiWorld

  private constructor(
    private readonly cluster: TestCluster,
    private readonly kind: Kind,
  ) {
    this.stamps = new VolumeStamps(cluster.simulator.world)
    this.root = apiOn(cluster.simulator.world, 'root@pam')
  }

  static async start(kind: Kind): Promise<VolumeLab> {
    const {before, since = [], slot, type} = kind
    const lab = new VolumeLab(await startCluster({fixture: 'home'}), kind)
    const storages = lab.root.world.store.of('storages')
    const pool = storages.get('local-lvm')!
    storages.put('tank', {...pool, storage: 'tank', config: {...pool.config, storage: 'tank', vgname: 'tank'}})
    // The guest's VMID is the next free one as soon as the guest is lost.
    await lab.api('PUT', '/cluster/options', {'next-id': `lower=${VMID}`})

    const guest = `/nodes/pve/${type}/${VMID}`
    await lab.api('POST', `/nodes/pve/${type}`, {vmid: VMID, onboot: 1, ...SYSTEMS[type], ...before})
    await lab.api('POST', '/nodes/pve/vzdump', {vmid: VMID, storage: 'nas', 'notes-template': '{{guestname}}'})
    const allowsSnapshots = !String(before?.[slot]).startsWith('/')
    if (allowsSnapshots) await lab.api('POST', `${guest}/snapshot`, {snapname: 'before'})

    await lab.cluster.simulator.advance(60)
    for (const change of since) await lab.api('PUT', `${guest}/config`, change)

    lab.volume = String(lab.config()[slot]).split(',')[0]!
    if (!lab.volume.startsWith('/')) lab.stamps.write(VMID, {[slot]: DATA})
    return lab
  }

  async stop(): Promise<void> {
    await this.cluster.stop()
    this.home.remove()
  }

  /** Sends a request as root, and waits for its task. */
  async api(method: string, path: string, options?: Options): Promise<void> {
    if (method === 'POST') expect(await this.root.task(method, path, options)).to.equal('OK')
    else await this.root.call(method, path, options)
  }

  /** Runs a command without a terminal, and returns all that it prints. */
  async run(line: string, exitCode?: number): Promise<string> {
    const options = {configDir: this.home.path, env: {HOMELAB_POLL_INTERVAL: '5ms'}}
    const outcome = await this.cluster.run(line.split(' '), options)
    const output = outcome.stdout + outcome.stderr
    if (exitCode !== undefined) expect(outcome.exitCode, `${line}\n${output}`).to.equal(exitCode)
    return output
  }

  /** Runs a command, and returns the client commands that it prints. */
  async suggestionsOf(line: string, exitCode: number): Promise<string[]> {
    return commandsIn(await this.run(line, exitCode))
  }

  /** Presses Ctrl-C while a command waits for its restore task, and returns the commands that it prints. */
  async interrupt(line: string): Promise<string[]> {
    const running = this.cluster.run(line.split(' '), {configDir: this.home.path})
    this.cluster.intercept = ({path}) => {
      if (!/restore.*status$/.test(path)) return

      this.cluster.intercept = undefined
      running.signal('SIGINT')
    }

    const {exitCode, stderr} = await running
    expect(exitCode, stderr).to.equal(130)
    return commandsIn(stderr)
  }

  config(): Options {
    return this.root.world.store.of('guests').get(VMID)?.config ?? {}
  }

  isRunning(): boolean {
    return this.root.world.store.of('guests').get(VMID)?.run !== undefined
  }

  /** Returns the slot that has the newest data of the volume, or `detached`, `in a backup` or `erased`. */
  whereIsData(): string {
    if (this.volume.startsWith('/')) {
      const slot = Object.entries(this.config()).find(([, value]) => String(value).startsWith(this.volume))
      return slot?.[0] ?? 'detached'
    }

    const slots = Object.entries(this.stamps.bySlot(VMID))
      .filter(([slot, stamp]) => stamp === DATA && !slot.startsWith('unused'))
      .map(([slot]) => slot)
    if (slots.length > 0) return slots.join(' and ')
    if (Object.values(this.stamps.byVolume(VMID)).includes(DATA)) return 'detached'

    const isSaved = this.stamps.inBackups(VMID).some((backup) => Object.values(backup).includes(DATA))
    return isSaved ? 'in a backup' : 'erased'
  }

  /** Only the volume and a VM's cloud-init drive survive. */
  loseGuest(): void {
    this.stamps.loseGuest(VMID, [this.kind.slot, 'ide2'])
  }

  async breakRestore(kind: 'task-fail' | 'task-kill', times = 1): Promise<void> {
    await this.cluster.simulator.faults.add({kind, times, type: this.kind.type === 'qemu' ? 'qmrestore' : 'vzrestore'})
  }
}
