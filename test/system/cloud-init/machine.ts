import {spawn} from 'node:child_process'
import {EventEmitter, once} from 'node:events'
import {createInterface} from 'node:readline'
import {setTimeout as sleep} from 'node:timers/promises'
import {fileURLToPath} from 'node:url'
import type {ProgramEnd} from '../../../src/simulator/qemu/agent/guest-system.js'

/** The kernel, initrd and disk that `scripts/test/cloud-image.sh` builds. */
export const CLOUD_IMAGE = fileURLToPath(new URL('../../../node_modules/.cache/cloud-image', import.meta.url))

export interface Hardware {
  /** Path of a raw disk image. */
  readonly disk: string
  /** Path of an ISO image. */
  readonly cdrom: string
  /** The file that receives the output of the serial console. */
  readonly consoleLog: string
  readonly mac: string
  /** The port on 127.0.0.1 that leads to port 22 of the guest's DHCP address. */
  readonly sshPort: number
}

function qemuArguments({cdrom, consoleLog, disk, mac, sshPort}: Hardware): string[] {
  return [
    ['-nodefaults', '-no-reboot'],
    ['-machine', 'q35'],
    ['-m', '1024'],
    ['-display', 'none'],
    ['-serial', `file:${consoleLog}`],
    ['-kernel', `${CLOUD_IMAGE}/vmlinuz`],
    ['-initrd', `${CLOUD_IMAGE}/initrd`],
    // The kernel's check of the timer can fail on a busy host.
    ['-append', 'root=/dev/sda rw console=ttyS0 quiet panic=-1 no_timer_check'],
    ['-device', 'virtio-scsi-pci'],
    ['-drive', `id=disk,if=none,format=raw,discard=on,cache=unsafe,file=${disk}`],
    ['-device', 'scsi-hd,drive=disk'],
    ['-drive', `id=cdrom,if=none,format=raw,media=cdrom,file=${cdrom}`],
    ['-device', 'scsi-cd,drive=cdrom'],
    ['-nic', `user,model=virtio-net-pci,mac=${mac},restrict=on,hostfwd=tcp:127.0.0.1:${sshPort}-:22`],
    ['-chardev', 'stdio,id=agent'],
    ['-device', 'virtio-serial-pci'],
    ['-device', 'virtserialport,chardev=agent,name=org.qemu.guest_agent.0'],
  ].flat()
}

/** One boot of a VM in QEMU, without KVM. QEMU's stdin and stdout lead to the guest agent. */
export class Machine {
  /** Resolves when QEMU has exited. */
  readonly exited: Promise<unknown>
  /** True once the guest agent has answered. */
  hasAgent = false
  private readonly qemu
  private readonly replies = new EventEmitter()
  private nextId = 0

  constructor(hardware: Hardware) {
    this.qemu = spawn('qemu-system-x86_64', qemuArguments(hardware), {stdio: ['pipe', 'pipe', 'inherit']})
    this.exited = once(this.qemu, 'close')
    // `request` reports that QEMU has exited.
    this.qemu.stdin.on('error', () => {})
    createInterface(this.qemu.stdout).on('line', (line) => {
      const reply = JSON.parse(line)
      this.hasAgent = true
      this.replies.emit(reply.id, reply)
    })
    // QEMU holds a request until the agent opens its port.
    this.send('guest-ping')
  }

  /** Waits for the agent, and runs a program. Throws if the program cannot start, or if QEMU exits. */
  async run([path, ...arg]: readonly string[], input?: Buffer): Promise<ProgramEnd> {
    const program = {path, arg, 'input-data': input?.toString('base64'), 'capture-output': true}
    const {pid} = await this.request('guest-exec', program)
    for (;;) {
      await sleep(250)
      const status = await this.request('guest-exec-status', {pid})
      if (!status.exited) continue
      return {
        exitcode: status.exitcode,
        stdout: Buffer.from(status['out-data'] ?? '', 'base64'),
        stderr: Buffer.from(status['err-data'] ?? '', 'base64'),
      }
    }
  }

  /** Reads up to 4 KiB of a file. Throws with the agent's message if it refuses. */
  async readFile(path: string): Promise<Buffer> {
    const handle = await this.request('guest-file-open', {path})
    const read = await this.request('guest-file-read', {handle})
    await this.request('guest-file-close', {handle})
    return Buffer.from(read['buf-b64'], 'base64')
  }

  /** The agent's error message for a command; undefined if the command succeeds. */
  async refusalOf(command: string, parameters: object): Promise<string | undefined> {
    return this.request(command, parameters).then(
      () => undefined,
      (error: Error) => error.message,
    )
  }

  shutDown(): void {
    this.send('guest-shutdown')
  }

  powerOff(): void {
    this.qemu.kill('SIGKILL')
  }

  /** Sends a request to the agent, and returns the ID of its reply. */
  private send(command: string, parameters: object = {}): string {
    const id = String(this.nextId++)
    this.qemu.stdin.write(`${JSON.stringify({execute: command, arguments: parameters, id})}\n`)
    return id
  }

  private async request(command: string, parameters: object) {
    const answered = once(this.replies, this.send(command, parameters))
    const [reply] = await Promise.race([answered, this.exited.then(() => [{error: {desc: 'QEMU has exited'}}])])
    if (reply.error) throw new Error(`${command} failed: ${reply.error.desc}`)
    return reply.return
  }
}
