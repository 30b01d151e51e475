import {spawn} from 'node:child_process'
import fs from 'node:fs'
import http from 'node:http'
import type {AddressInfo} from 'node:net'
import os from 'node:os'
import path from 'node:path'
import {setTimeout as sleep} from 'node:timers/promises'
import type {GuestSystem} from '../../../src/simulator/qemu/agent/guest-system.js'
import {thisMachine} from '../guests/guest-system.js'
import {ALLOW_SSH} from '../network/fake-ssh.js'
import type {SentRequest} from '../proxmox/cluster.js'

/** Imitates Debian's apt. `postinst` is the install script of the new version. */
const APT = `#!/bin/sh
cd "$DISK" || exit 1
case "$*" in
  *" update") ;;
  *" -s "*) test ! -e new || echo "Inst shop [$(cat version)] ($(cat new) Debian:13.2/stable [amd64])" ;;
  *upgrade) test ! -e new || . ./postinst ;;
esac
`

/**
 * VMs and containers with a disk of their own, on which a shop can be updated, and which a rollback brings back. The
 * shop works if there is a file `works`; a guest with a file `dead` answers nothing.
 */
export class UpdatingGuests {
  readonly folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-guests-'))
  private readonly server: http.Server
  private readonly running = new Set<Promise<unknown>>()

  private constructor() {
    fs.mkdirSync(path.join(this.folder, 'bin'))
    for (const [name, text] of Object.entries({
      'apt-get': APT,
      dpkg: '#!/bin/sh\n',
      'dpkg-query': '#!/bin/sh\n',
      systemctl: '#!/bin/sh\ntest "$1" != list-units || cat "$DISK/units" 2>/dev/null || true\n',
      // What a node does with `pct exec`; the container has a /run of its own, and not the boot ID of this machine.
      pct: `#!/bin/sh
vmid=$2; shift 3
test ! -e '${this.folder}'/$vmid/dead || exit 1
script=$(printf '%s\\n' "$3" | sed "s,ls /boot,true,; s,/proc/sys/kernel/random/boot_id,/dev/null,; s,/run/,${this.folder}/$vmid/run/,g")
zero=$(printf '%s\\n' "$4" | sed "s,/run/,${this.folder}/$vmid/run/,g")
job=$(printf '%s\\n' "$5" | sed "s,/run/,${this.folder}/$vmid/run/,g")
test $# -lt 3 && exec "$@"
DISK='${this.folder}'/$vmid PATH='${this.folder}/bin':$PATH exec sh -c "$script" "$zero" "$job" "$6"
`,
      ssh: '#!/bin/sh\nfor last; do :; done\nexec sh -c "$last"\n',
    })) {
      fs.writeFileSync(path.join(this.folder, 'bin', name), text, {mode: 0o755})
    }

    this.server = http.createServer((request, response) => {
      response.statusCode = this.works(Number(request.url?.slice(1))) ? 200 : 503
      response.end()
    })
  }

  static async start(): Promise<UpdatingGuests> {
    const guests = new UpdatingGuests()
    await new Promise<void>((resolve) => guests.server.listen(0, '127.0.0.1', resolve))
    return guests
  }

  get env(): typeof ALLOW_SSH & {readonly PATH: string} {
    return {...ALLOW_SSH, PATH: `${path.join(this.folder, 'bin')}${path.delimiter}${process.env['PATH'] ?? ''}`}
  }

  url(vmid: number): string {
    return `http://127.0.0.1:${(this.server.address() as AddressInfo).port}/${vmid}`
  }

  /** A guest whose shop works. @param postinst what installing its next version does, in `sh` */
  add(vmid: number, postinst: string): void {
    fs.rmSync(this.disk(vmid), {recursive: true, force: true, maxRetries: 10})
    this.write(vmid, {version: '1.0', new: '2.0', works: '', postinst})
    fs.mkdirSync(this.disk(vmid, 'run'))
  }

  write(vmid: number, files: Readonly<Record<string, string>>): void {
    fs.mkdirSync(this.disk(vmid), {recursive: true})
    for (const [name, text] of Object.entries(files)) fs.writeFileSync(this.disk(vmid, name), text)
  }

  version(vmid: number): string {
    return fs.readFileSync(this.disk(vmid, 'version'), 'utf8')
  }

  /** The file `works` may contain the number of checks that will still succeed. */
  works(vmid: number): boolean {
    if (!fs.existsSync(this.disk(vmid, 'works')) || fs.existsSync(this.disk(vmid, 'dead'))) return false

    const left = fs.readFileSync(this.disk(vmid, 'works'), 'utf8').trim()
    if (left === '') return true
    if (left === '0') return false

    fs.writeFileSync(this.disk(vmid, 'works'), String(Number(left) - 1))
    return true
  }

  readonly system: GuestSystem = {
    ...thisMachine,
    start: async (vmid, words) => {
      if (fs.existsSync(this.disk(vmid, 'dead'))) return {error: 'QEMU guest agent is not running'}

      const [file = '', ...args] = words.map((word) =>
        word.replace('ls /boot', 'true').replaceAll('/run/', `${this.disk(vmid, 'run')}/`),
      )
      const child = spawn(file, args, {env: {...this.env, DISK: this.disk(vmid)}, stdio: ['ignore', 'pipe', 'pipe']})
      const stdout: Buffer[] = []
      const stderr: Buffer[] = []
      child.stdout.on('data', (part: Buffer) => void stdout.push(part))
      child.stderr.on('data', (part: Buffer) => void stderr.push(part))
      const ended = new Promise<number>((resolve) => void child.on('close', (code) => resolve(code ?? 1)))
      this.running.add(ended)
      void ended.then(() => this.running.delete(ended))
      return {
        ended: ended.then((exitcode) => ({exitcode, stdout: Buffer.concat(stdout), stderr: Buffer.concat(stderr)})),
      }
    },
  }

  /** Waits for guest programs, which run in real time, except for those that hang. */
  async settle(): Promise<void> {
    if (this.running.size > 0) await Promise.race([Promise.all(this.running), sleep(20)])
  }

  /** Disks follow the snapshots of the simulator. */
  readonly follow = ({method, path: target}: SentRequest): undefined => {
    const [, vmid = '', rest = ''] = /\/(?:qemu|lxc)\/(\d+)\/(.*)$/.exec(target) ?? []
    if (method !== 'POST' || !fs.existsSync(this.disk(Number(vmid)))) return

    const disk = this.disk(Number(vmid))
    const copy = `${disk}.snapshot`
    const [from, to] = rest === 'snapshot' ? [disk, copy] : /^snapshot\/.*\/rollback$/.test(rest) ? [copy, disk] : []
    if (from === undefined || to === undefined) {
      if (rest === 'status/reboot' && fs.existsSync(path.join(disk, 'no-boot'))) this.write(Number(vmid), {dead: ''})
      return
    }

    fs.rmSync(to, {recursive: true, force: true, maxRetries: 10})
    fs.cpSync(from, to, {recursive: true})
  }

  stop(): void {
    this.server.close()
    fs.rmSync(this.folder, {recursive: true, force: true, maxRetries: 10})
  }

  private disk(vmid: number, ...rest: readonly string[]): string {
    return path.join(this.folder, String(vmid), ...rest)
  }
}
