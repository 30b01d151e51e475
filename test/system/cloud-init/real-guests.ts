import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import sinon from 'sinon'
import {isoImage} from '../../../src/domain/text/iso9660.js'
import {FileUploadService} from '../../../src/services/file/upload.js'
import {Tty} from '../../../src/simulator/console/tty.js'
import type {Interruption} from '../../../src/simulator/http/server.js'
import type {GuestRecord} from '../../../src/simulator/kernel/state.js'
import {dump} from '../../../src/simulator/qemu/cloudinit.js'
import {parseNet} from '../../../src/simulator/qemu/config/network.js'
import type {SentRequest, TestCluster} from '../../helpers/proxmox/cluster.js'
import {CLOUD_IMAGE, Machine} from './machine.js'

const NO_AGENT = {status: 500, reason: 'QEMU guest agent is not running', body: '{"data":null}'}
const KILLED = {signal: 15, stdout: Buffer.alloc(0), stderr: Buffer.alloc(0)}
const BLOCKED_COMMANDS = [
  'exec',
  'exec-status',
  'file-open',
  'file-close',
  'file-read',
  'file-write',
  'file-seek',
  'file-flush',
]

/** Boots a simulator's VMs in QEMU, one at a time, and runs their programs with the real guest agent. */
export class RealGuests {
  /** True: the agents of new VMs refuse programs and files, as in Rocky Linux. */
  restrictsAgents = false
  private consoleReader: fs.FSWatcher | undefined
  private machine: Machine | undefined
  /** QEMU exits when its guest reboots. If this is true, the next VM that starts is then booted once more. */
  expectsReboot = false
  /** The disk that a new VM gets a copy of: that of the last cloned VM, or else the cloud image. */
  private sourceDisk = `${CLOUD_IMAGE}/disk.raw`
  /** The simulator does not keep the bytes of an upload. */
  private readonly uploads = sinon.spy(FileUploadService.prototype, 'plan')
  private readonly consoleLog: string

  constructor(
    private readonly cluster: TestCluster,
    private readonly folder: string,
    readonly sshPort: number,
  ) {
    this.consoleLog = path.join(folder, 'console.log')
    fs.writeFileSync(this.consoleLog, '')
    cluster.intercept = (request) => this.follow(request)
    cluster.simulator.world.guestSystem = {
      start: async (_vmid, command, input) => {
        const error = this.restrictsAgents ? await this.machine!.refusalOf('guest-exec', {path: 'true'}) : undefined
        return error === undefined ? {ended: this.runProgram(command, input)} : {error}
      },
      readFile: (_vmid, file) => this.machine!.readFile(file).catch((error: Error) => error.message),
      writeFile: async () => 'Operation not supported',
    }
  }

  /** The path of a VM's disk: one ext4 file system, without a partition table. */
  diskOf(vmid: number): string {
    return path.join(this.folder, `${vmid}.raw`)
  }

  /** The end of the last boot's console output. */
  consoleTail(): string {
    return fs.readFileSync(this.consoleLog, 'utf8').slice(-4000)
  }

  /** Waits for the agent of the running VM, and then for the end of a shell script. */
  async runScript(script: string): Promise<void> {
    await this.machine!.run(['/bin/sh', '-c', script])
  }

  /** Waits for QEMU to exit. The simulator reports the end of a shutdown earlier. */
  async untilOff(): Promise<void> {
    await this.machine?.exited
  }

  async close(): Promise<void> {
    this.uploads.restore()
    await this.powerOff()
  }

  /** Like `Machine.run`, but a program that a reboot interrupts ends with a signal. */
  private async runProgram(command: readonly string[], input: Buffer | undefined) {
    const machine = this.machine!
    return Promise.race([machine.exited.then(() => KILLED), machine.run(command, input)])
  }

  private async powerOff(): Promise<void> {
    this.consoleReader?.close()
    const {machine} = this
    this.machine = undefined
    machine?.powerOff()
    await machine?.exited
  }

  private follow(request: SentRequest): Interruption | undefined {
    const [, vmid, action = ''] = /\/qemu\/(\d+)\/(.+)$/.exec(request.path) ?? []
    if (action === 'termproxy') this.connectConsole(Number(vmid))
    if (action === 'clone') this.sourceDisk = this.diskOf(Number(vmid))
    if (action === 'status/shutdown') this.machine?.shutDown()
    if (action === 'status/start') return {holdRequest: () => this.boot(Number(vmid))}
    if (action.startsWith('agent') && !this.machine?.hasAgent) return {answer: NO_AGENT}
    return undefined
  }

  /** Replaces the simulated console with QEMU's output from now on. Like a serial port, it has no history. */
  private connectConsole(vmid: number): void {
    const {consoles, store} = this.cluster.simulator.world
    const {startedAt} = store.of('guests').get(vmid)!.run!
    const tty = consoles.terminalOf(vmid, startedAt, () => new Tty(undefined, false))
    const decoder = new TextDecoder()
    let offset = fs.statSync(this.consoleLog).size
    this.consoleReader?.close()
    this.consoleReader = fs.watch(this.consoleLog, () => {
      const log = fs.readFileSync(this.consoleLog)
      tty.write(decoder.decode(log.subarray(offset), {stream: true}))
      offset = log.length
    })
  }

  private restrictAgent(disk: string): void {
    const config = path.join(this.folder, 'qemu-ga.conf')
    fs.writeFileSync(config, `[general]\nblock-rpcs=${BLOCKED_COMMANDS.map((name) => `guest-${name}`).join(',')}\n`)
    const input = `cd /etc/qemu\nwrite ${config} qemu-ga.conf\n`
    execFileSync('debugfs', ['-w', '-f', '-', disk], {input, stdio: 'pipe'})
  }

  private async boot(vmid: number): Promise<void> {
    await this.powerOff()
    const guest = this.cluster.simulator.world.store.of('guests').get(vmid)!
    const disk = this.diskOf(vmid)
    if (!fs.existsSync(disk)) execFileSync('cp', [this.sourceDisk, disk])
    if (this.restrictsAgents) this.restrictAgent(disk)

    const cdrom = path.join(this.folder, 'cdrom.iso')
    await fs.promises.writeFile(cdrom, this.cdromOf(guest))
    const mac = parseNet(String(guest.config['net0'])).mac!
    const hardware = {disk, cdrom, mac, consoleLog: this.consoleLog, sshPort: this.sshPort}
    const machine = new Machine(hardware)
    this.machine = machine
    if (!this.expectsReboot) return

    this.expectsReboot = false
    void machine.exited.then(() => {
      if (this.machine === machine) this.machine = new Machine(hardware)
    })
  }

  /** The content of the uploaded image that is attached to a VM, or else that of its cloud-init drive. */
  private cdromOf(guest: GuestRecord): AsyncIterable<Uint8Array> | Buffer {
    const options = Object.values(guest.config).join('\n')
    for (const [{name, source}] of this.uploads.args) {
      if (options.includes(`:iso/${name},`)) return source.pieces()
    }

    if (!options.includes(`vm-${guest.vmid}-cloudinit`)) throw new Error(`VM ${guest.vmid} has no cloud-init drive`)

    const {world} = this.cluster.simulator
    return isoImage('cidata', {
      'meta-data': dump(world, guest, 'meta'),
      'network-config': dump(world, guest, 'network'),
      'user-data': dump(world, guest, 'user'),
    })
  }
}
