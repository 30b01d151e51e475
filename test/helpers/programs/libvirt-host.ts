import {execFileSync, spawn} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {setTimeout as sleep} from 'node:timers/promises'

/**
 * Starts the daemons with their own sockets and /mnt, so that other tests neither see nor disturb them. /dev/kvm is hidden: if
 * only root may use it, libvirt probes QEMU again for every request.
 */
const DAEMONS = `mkdir -p /etc/libvirt/qemu/autostart /etc/libvirt/qemu/swtpm /var/lib/libvirt/swtpm
for folder in /run /mnt /etc/libvirt/qemu/autostart /etc/libvirt/qemu/swtpm /var/lib/libvirt/swtpm; do
  mount -t tmpfs -o mode=755 none $folder
done
[ ! -e /dev/kvm ] || { install -m 0 /dev/null /run/no-kvm && mount --bind /run/no-kvm /dev/kvm; }
echo 'namespaces = []' >/run/qemu.conf && mount --bind /run/qemu.conf /etc/libvirt/qemu.conf
virtlogd &
exec libvirtd`

/** A boot sector that prints `login: ` on the serial port, and powers off when the ACPI power button is pressed. */
const LOGIN_PROGRAM = [
  'ba0206 b80001 ef', // Enable the power button (port 0x602).
  'fb f4 f4 f4', // Wait for the timer, so that the BIOS finishes its own output.
  'baf803',
  ...[...Buffer.from('\r\nlogin: ')].map((byte) => `b0${byte.toString(16).padStart(2, '0')} ee`), // Write to COM1.
  'fb f4 ba0006 ed f6c401 74f5', // Sleep until the status port 0x600 reports the button.
  'ba0406 b80020 ef', // Power off.
].join('')

/** The first sector of a disk: `login` boots, `hang` does nothing, and `blank` is not bootable. */
const BOOT_SECTORS = {login: LOGIN_PROGRAM, hang: 'fa f4', blank: ''}
const TEXT = {offset: 65_536, length: 512}

export interface DomainOptions {
  readonly disk: string
  readonly format?: 'qcow2' | 'raw'
  readonly firmware?: 'efi'
  readonly os?: string
  readonly devices?: string
}

/** A real libvirtd with QEMU. `env` makes `virsh` use it, and makes `ssh` run commands in its mount namespace. */
export class LibvirtTestHost {
  readonly folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-libvirt-'))
  /** The definitions are stored in the machine's /etc, so each host needs its own names. */
  readonly prefix = path.basename(this.folder).replace('homelab-libvirt-', 'vm')
  readonly env = {PATH: `${this.at('bin')}:${process.env['PATH']}:/usr/sbin`}
  readonly #path = `${process.env['PATH']}:/usr/sbin`
  readonly #daemon = spawn('unshare', ['--mount', 'sh', '-ec', DAEMONS], {
    detached: true,
    env: {PATH: this.#path},
    stdio: 'ignore',
  })

  static async start(): Promise<LibvirtTestHost> {
    const host = new LibvirtTestHost()
    // QEMU runs as a user of its own.
    fs.chmodSync(host.folder, 0o755)
    fs.mkdirSync(host.at('bin'))
    const enter = `PATH='${host.#path}' exec nsenter --target ${host.#daemon.pid} --mount`
    fs.writeFileSync(host.at('bin/virsh'), `#!/bin/sh\n${enter} virsh "$@"\n`, {mode: 0o755})
    fs.writeFileSync(host.at('bin/ssh'), `#!/bin/sh\nfor line; do :; done\n${enter} sh -c "$line"\n`, {mode: 0o755})
    while (!fs.existsSync(host.inside('/run/libvirt/libvirt-sock')) || !host.#hasOwnMounts()) {
      if (host.#daemon.exitCode !== null) throw new Error('libvirtd has not started')

      await sleep(50)
    }

    return host
  }

  #hasOwnMounts(): boolean {
    return fs.readFileSync(`/proc/${this.#daemon.pid}/comm`, 'utf8') === 'libvirtd\n'
  }

  at(name: string): string {
    return path.join(this.folder, name)
  }

  /** Returns the path under which this process sees a file of the host. */
  inside(file: string): string {
    return `/proc/${this.#daemon.pid}/root${file}`
  }

  run(...words: readonly string[]): string {
    return execFileSync('nsenter', ['--target', String(this.#daemon.pid), '--mount', ...words], {
      encoding: 'utf8',
      env: {PATH: this.#path},
      stdio: ['ignore', 'pipe', 'pipe'],
    }).trim()
  }

  virsh(...words: readonly string[]): string {
    return this.run('virsh', '--connect', 'qemu:///system', '--quiet', ...words)
  }

  /** Creates a sparse raw image. */
  createDisk(file: string, boot: keyof typeof BOOT_SECTORS, sizeBytes = 2 ** 21): void {
    const sector = Buffer.alloc(512)
    sector.write(BOOT_SECTORS[boot].replaceAll(' ', ''), 'hex')
    if (boot !== 'blank') sector.write('55aa', 510, 'hex')

    this.run('mkdir', '-p', '-m', '755', path.dirname(file))
    fs.writeFileSync(this.inside(file), sector)
    fs.truncateSync(this.inside(file), sizeBytes)
  }

  define(name: string, {devices = '', disk, firmware, format = 'raw', os: boot = ''}: DomainOptions): void {
    fs.writeFileSync(
      this.at('domain.xml'),
      `<domain type="qemu"><name>${name}</name><memory unit="MiB">64</memory><features><acpi/></features>
      <os${firmware ? ` firmware="${firmware}"` : ''}><type arch="x86_64" machine="${firmware ? 'q35' : 'pc'}">hvm</type>${boot}</os><devices><controller type="usb" model="none"/>
      <disk type="file"><driver type="${format}"/><source file="${disk}"/><target dev="vda" bus="virtio"/></disk>
      ${devices}</devices></domain>`,
    )
    this.virsh('define', this.at('domain.xml'))
  }

  domains(): string[] {
    const names = this.virsh('list', '--all', '--name').split('\n')
    return names.filter((name) => name.includes(this.prefix))
  }

  /** Returns the image to which a domain writes. */
  diskOf(name: string): string {
    return /^\s*vda\s+(.*)$/m.exec(this.virsh('domblklist', name))![1]!
  }

  /** Writes a text to the first disk of a domain, through QEMU if that runs. */
  write(name: string, text: string): void {
    fs.writeFileSync(this.at('text'), text.padEnd(TEXT.length), {mode: 0o644})
    const command = `write -s ${this.at('text')} ${TEXT.offset} ${TEXT.length}`
    if (this.virsh('domstate', name) === 'shut off') {
      this.run('qemu-io', '-c', command, this.diskOf(name))
      return
    }

    const device = '/machine/peripheral/virtio-disk0/virtio-backend'
    for (const line of [command, 'flush']) {
      this.virsh('qemu-monitor-command', name, '--hmp', `qemu-io -d ${device} "${line}"`)
    }
  }

  read(name: string): string {
    this.run('qemu-img', 'convert', '--force-share', '-O', 'raw', this.diskOf(name), this.at('flat'))
    const contents = fs.readFileSync(this.at('flat'))
    return contents.toString('latin1', TEXT.offset, TEXT.offset + TEXT.length).trim()
  }

  /** Deletes the definition of a domain, its UEFI variables and its TPM state. */
  undefine(name: string): void {
    if (this.virsh('domstate', name) !== 'shut off') this.virsh('destroy', name)

    const uuid = this.virsh('domuuid', name)
    this.virsh('undefine', name, '--snapshots-metadata', '--nvram')
    this.run('sh', '-c', 'rm -f /etc/libvirt/qemu/"$1".homelab-* /etc/libvirt/qemu/"$2".homelab', 'sh', uuid, name)
  }

  async stop(): Promise<void> {
    try {
      for (const name of this.domains()) this.undefine(name)
    } finally {
      process.kill(-this.#daemon.pid!)
      await once(this.#daemon, 'exit')
      fs.rmSync(this.folder, {recursive: true, force: true, maxRetries: 10})
    }
  }
}
