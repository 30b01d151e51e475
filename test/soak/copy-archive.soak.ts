import {spawn} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import {expect} from 'chai'
import {CopyLab} from '../helpers/backup/copy-lab.js'
import {GuestArchiveLab} from '../helpers/backup/guest-archive-lab.js'
import {PROGRAM, RUNTIME} from '../helpers/cli/program.js'
import {selfSigned} from '../helpers/network/certificate.js'
import {S3Server} from '../helpers/network/s3-server.js'
import {startCluster} from '../helpers/proxmox/cluster.js'

const MIB = 2 ** 20
const SIZE = Number(process.env['SOAK_MIB'] ?? 2048)
/** This share of the second archive is different, in pieces of so many MiB. */
const CHANGED = 0.05
const PIECE = 2
const SAMPLE_MS = 50
/** The default size of the pack files in a remote repository. */
const PACK_MIB = 64
/** Node.js and the small programs of the pipeline. */
const MAX_OWN_MIB = 200
/** restic holds one pack in memory for each of its two S3 connections. One more allows for its varying peak. */
const MAX_RESTIC_MIB = 200 + 3 * PACK_MIB
/** restic keeps a temporary file for each pack that it fills or uploads. */
const MAX_FILES_MIB = 5 * PACK_MIB

/** Tracks the peak resource usage of a program's processes. */
class Needs {
  /** The highest memory of each program by its name, in MiB. */
  readonly memory = new Map<string, number>()
  /** The size of all files without a name, which only their program can see, in MiB. */
  files = 0

  /** @param group the id of their process group */
  sample(group: number): void {
    let files = 0
    for (const pid of fs.readdirSync('/proc').filter((name) => /^\d+$/.test(name))) {
      try {
        const [, name = '', rest = ''] = /\((.*)\) (.*)/.exec(fs.readFileSync(`/proc/${pid}/stat`, 'utf8')) ?? []
        if (Number(rest.split(' ')[2]) !== group) continue

        const [, kib] = /VmHWM:\s+(\d+)/.exec(fs.readFileSync(`/proc/${pid}/status`, 'utf8')) ?? []
        this.memory.set(name, Math.max(this.memory.get(name) ?? 0, Number(kib ?? 0) / 1024))
        for (const descriptor of fs.readdirSync(`/proc/${pid}/fd`)) {
          const file = `/proc/${pid}/fd/${descriptor}`
          if (fs.readlinkSync(file).endsWith(' (deleted)')) files += fs.statSync(file).size / MIB
        }
      } catch {
        // The process has ended.
      }
    }

    this.files = Math.max(this.files, files)
  }

  get total(): number {
    return [...this.memory.values()].reduce((sum, bytes) => sum + bytes, 0)
  }
}

describe(`an archive of ${SIZE} MiB on a node`, () => {
  it('a large archive is copied to a repository with little memory, and incrementally afterwards', async () => {
    const certificate = await selfSigned('localhost')
    const s3 = await S3Server.start(certificate)
    const lab = new CopyLab(s3, certificate)
    const archives = new GuestArchiveLab(await startCluster())
    const {cluster} = archives
    const backup = {
      storage: 'nas',
      copies: [{...lab.cloud, schedule: 'sun 05:00'}],
    }
    lab.write('homelab-autopilot.yaml', JSON.stringify({backup, services: [{name: 'db', type: 'vm'}]}))
    const env = {
      ...cluster.env,
      ...archives.env,
      HOME: lab.home,
      HOMELAB_CONFIG_DIR: lab.home,
    }
    const disk = lab.at('disk')
    fs.writeFileSync(disk, '')
    for (let at = 0; at < SIZE; at += 64) fs.appendFileSync(disk, randomBytes(64 * MIB))

    const copied = async (): Promise<{
      readonly needs: Needs
      readonly sent: number
    }> => {
      archives.fill(disk)
      const made = await cluster.run(['autopilot', 'backup', 'run', '--json'], {
        configDir: lab.home,
        env,
      })
      expect(made.exitCode, made.stdout).to.equal(0)
      const before = s3.received
      const needs = new Needs()
      const child = spawn(RUNTIME, [PROGRAM, 'autopilot', 'backup', 'copy', '--json'], {
        env,
        detached: true,
        stdio: ['ignore', 'pipe', 'inherit'],
      })
      let printed = ''
      child.stdout!.setEncoding('utf8').on('data', (text: string) => (printed += text))
      const timer = setInterval(() => needs.sample(child.pid!), SAMPLE_MS)
      const code = await new Promise((resolve) => child.on('close', resolve))
      clearInterval(timer)
      expect(code, printed).to.equal(0)
      return {needs, sent: (s3.received - before) / MIB}
    }

    try {
      const first = await copied()
      const file = fs.openSync(disk, 'r+')
      const changes = Math.round((SIZE * CHANGED) / PIECE)
      for (let change = 0; change < changes; change++) {
        fs.writeSync(
          file,
          randomBytes(PIECE * MIB),
          0,
          PIECE * MIB,
          Math.floor((change / changes) * (SIZE - PIECE)) * MIB,
        )
      }

      fs.closeSync(file)
      const second = await copied()
      for (const {needs} of [first, second]) {
        const restic = needs.memory.get('restic')!
        expect(restic, 'restic').to.be.lessThan(MAX_RESTIC_MIB)
        expect(needs.total - restic, JSON.stringify([...needs.memory])).to.be.lessThan(MAX_OWN_MIB)
        expect(needs.files).to.be.lessThan(MAX_FILES_MIB)
      }

      expect(second.sent / first.sent).to.be.lessThan(0.15)
    } finally {
      await archives.stop()
      await s3.stop()
      fs.rmSync(lab.home, {recursive: true, maxRetries: 10})
    }
  })
})
