import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import net from 'node:net'
import path from 'node:path'
import readline from 'node:readline'
import type {ConfigFolder} from '../../helpers/cli/config-folder.js'

const DISK = 'system.qcow2'
const TEXT = {offset: 2 ** 20, bytes: 20}

/** A boot sector that prints a login prompt on the serial port, and powers off when the ACPI power button is pressed. */
function bootSector(): Buffer {
  const print = [...Buffer.from('login: ')].flatMap((character) => [0xb0, character, 0xee]) // mov al, character; out dx, al
  const code = [
    [0xba, 0x02, 0x06, 0xb8, 0x00, 0x01, 0xef], // enable the power button in PM1_EN
    [0xba, 0xf8, 0x03], // mov dx, COM1
    print,
    [0xba, 0x00, 0x06, 0xfb], // mov dx, PM1_STS; sti
    [0xf4, 0xed, 0xf6, 0xc4, 0x01, 0x74, 0xf9], // wait: hlt; in ax, dx; test ah, 1; jz wait
    [0xba, 0x04, 0x06, 0xb8, 0x00, 0x20, 0xef, 0xf4], // set SLP_EN in PM1_CNT; hlt
  ]
  const sector = Buffer.alloc(512)
  sector.set(code.flat())
  sector.writeUInt16LE(0xaa55, 510)
  return sector
}

/** The VMs of docs/plugins/qemu in `~/vms`, inspected without that plugin. The config folder serves as the home folder. */
export class QemuFolder {
  readonly root: string

  constructor(private readonly folder: ConfigFolder) {
    this.root = path.join(folder.path, 'vms')
    folder.write('plugins.d/qemu', fs.readFileSync('docs/plugins/qemu', 'utf8'), 0o755)
  }

  at(guest: string, name = DISK): string {
    return path.join(this.root, guest, name)
  }

  create(guest: string): void {
    this.folder.write(`vms/${guest}/vm.json`, '{"memory": 16, "kvm": false}')
    const raw = path.join(this.folder.path, 'boot.raw')
    fs.writeFileSync(raw, bootSector())
    fs.truncateSync(raw, 4 * 2 ** 20)
    execFileSync('qemu-img', ['convert', '-f', 'raw', '-O', 'qcow2', raw, this.at(guest)])
  }

  /** Sends a request to the plugin. */
  plugin(request: object): void {
    const input = JSON.stringify({options: {folder: this.root}, ...request})
    execFileSync(path.join(this.folder.path, 'plugins.d/qemu'), {input, stdio: 'pipe'})
  }

  async isRunning(guest: string): Promise<boolean> {
    return (await this.monitor(guest, 'info status'))?.includes('running') === true
  }

  /** The overlay of an export counts as a snapshot. */
  snapshots(guest: string): string[] {
    const info = execFileSync('qemu-img', ['info', '-U', '--output=json', this.at(guest)], {encoding: 'utf8'})
    const internal: {name: string}[] = JSON.parse(info).snapshots ?? []
    const overlays = fs.readdirSync(path.join(this.root, guest)).filter((name) => name.endsWith('.overlay'))
    return [...internal.map(({name}) => name), ...overlays]
  }

  async write(guest: string, text: string): Promise<void> {
    const source = this.folder.write('text', text.padEnd(TEXT.bytes))
    const command = `write -s ${source} ${TEXT.offset} ${TEXT.bytes}`
    if ((await this.monitor(guest, `qemu-io ${DISK} "${command}"`)) === undefined) {
      execFileSync('qemu-io', ['-c', command, this.at(guest)])
    } else {
      await this.monitor(guest, `qemu-io ${DISK} flush`)
    }
  }

  read(guest: string): string {
    const current = [`${this.at(guest)}.overlay`, this.at(guest)].find((file) => fs.existsSync(file))!
    const command = `read -v ${TEXT.offset} ${TEXT.bytes}`
    const dump = execFileSync('qemu-io', ['-r', '-U', '-c', command, current], {encoding: 'utf8'})
    const hex = [...dump.matchAll(/^[\da-f]{8}: {2}((?:[\da-f]{2} )+)/gm)].map(([, bytes]) => bytes).join('')
    return Buffer.from(hex.replaceAll(' ', ''), 'hex').toString().trim()
  }

  async remove(): Promise<void> {
    for (const guest of fs.readdirSync(this.root)) await this.monitor(guest, 'quit')
  }

  /** Runs a command in QEMU's monitor. Returns undefined if the VM is off. */
  async monitor(guest: string, line: string): Promise<string | undefined> {
    const socket = net.connect(this.at(guest, 'qmp'))
    const command = {execute: 'human-monitor-command', arguments: {'command-line': line}, id: 1}
    socket.write(`{"execute": "qmp_capabilities"}${JSON.stringify(command)}`)
    return new Promise<string | undefined>((resolve) => {
      socket.on('close', () => resolve(undefined))
      const lines = readline.createInterface({input: socket}).on('error', () => {})
      lines.on('line', (reply) => JSON.parse(reply).id === 1 && resolve(JSON.parse(reply).return))
    }).finally(() => socket.destroy())
  }
}
