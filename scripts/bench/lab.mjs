/** A temporary installation of the autopilot, whose programs count what they do. */

import {execFile, execFileSync, spawn} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import path from 'node:path'
import {text} from 'node:stream/consumers'
import {fileURLToPath} from 'node:url'
import {promisify} from 'node:util'
import {stringify} from 'yaml'

export const APP = path.resolve(process.env.APP ?? fileURLToPath(new URL('../../bin/run.js', import.meta.url)))
const ROOT = fileURLToPath(new URL('../..', import.meta.url))
/** Not /tmp, which is often in memory: the data is large, and the daemon's writes count only on a disk. */
const PARENT = process.env.TMPDIR ?? '/var/tmp'
const DAY_MS = 86_400_000
/** 03:30, 100 days ago. */
const FIRST_NIGHT = (Math.floor(Date.now() / DAY_MS) - 100) * DAY_MS + 3.5 * 3_600_000

/** Loaded before the app. It shifts the clock, and records the peak memory of that process alone. */
const PRELOAD = `
const offset = Number(process.env.BENCH_CLOCK_OFFSET)
const RealDate = Date
if (offset) globalThis.Date = class extends RealDate {
  constructor(...args) { super(...(args.length > 0 ? args : [RealDate.now() + offset])) }
  static now() { return RealDate.now() + offset }
}
process.on('exit', () => require('fs').writeFileSync(__dirname + '/peak-kib', String(process.resourceUsage().maxRSS)))
`

/** Runs the remote command on this machine, and records the bytes in both directions. */
const SSH = `#!${process.execPath}
const child = require('child_process').spawn('sh', ['-c', process.argv.at(-1)])
let bytes = 0
for (const [from, to] of [[process.stdin, child.stdin], [child.stdout, process.stdout], [child.stderr, process.stderr]])
  from.on('data', (chunk) => (bytes += chunk.length)).pipe(to).on('error', () => from.destroy())
child.on('close', (code) => {
  require('fs').appendFileSync(__dirname + '/../ssh.log', bytes + process.argv.at(-1).length + '\\n')
  process.exitCode = code ?? 255
  process.stdin.destroy()
})
`

export function resticPath() {
  const found = execFileSync('sh', ['-c', 'command -v "$0"', process.env.RESTIC ?? 'restic'], {encoding: 'utf8'})
  return path.resolve(found.trim())
}

/** Returns the path in `BIN`, or builds the standalone binary. */
export async function standaloneBinary() {
  if (process.env.BIN !== undefined) return path.resolve(process.env.BIN)

  await promisify(execFile)(process.execPath, [path.join(ROOT, 'scripts/release/standalone.mjs')])
  return path.join(ROOT, 'release/homelab')
}

/** Adds up the CPU times that the shell's `times` has printed. */
export function secondsOfTimes(output) {
  return sum([...output.matchAll(/(\d+)m([\d.]+)s/g)].map(([, minutes, seconds]) => minutes * 60 + Number(seconds)))
}

export class Lab {
  folder = fs.mkdtempSync(path.join(PARENT, 'homelab-bench-'))
  #cleanups = [() => fs.promises.rm(this.folder, {force: true, recursive: true})]

  /** Runs `work` with a new lab, and removes the lab afterwards. */
  static async use(work) {
    const lab = new Lab()
    try {
      return await work(lab)
    } finally {
      for (const cleanUp of lab.#cleanups.toReversed()) await cleanUp()
    }
  }

  constructor() {
    for (const name of ['bin', 'config', 'backups', 'tmp']) fs.mkdirSync(this.path(name))

    fs.writeFileSync(this.path('preload.cjs'), PRELOAD)
    fs.writeFileSync(this.path('bin/ssh'), SSH, {mode: 0o755})
    const restic = `#!/bin/sh\necho 1 >>'${this.path('restic.log')}'\nexec '${resticPath()}' "$@"\n`
    fs.writeFileSync(this.path('bin/restic'), restic, {mode: 0o755})
    this.env = {
      HOME: this.folder,
      HOMELAB_CONFIG_DIR: this.path('config'),
      HOMELAB_DATA_DIR: this.path('data'),
      PATH: `${this.path('bin')}:${process.env.PATH}`,
      TMPDIR: this.path('tmp'),
      TZ: 'UTC',
    }
  }

  path(name) {
    return path.join(this.folder, name)
  }

  /** Stops counting the bytes over SSH, which adds the time and memory of a Node.js process to each command. */
  useQuietSsh() {
    fs.writeFileSync(this.path('bin/ssh'), '#!/bin/sh\nfor command; do :; done\nexec sh -c "$command"\n')
  }

  onClose(cleanUp) {
    this.#cleanups.push(cleanUp)
  }

  configure(settings) {
    fs.writeFileSync(this.path('config/homelab-autopilot.yaml'), stringify(settings))
  }

  /** Sets the clock of the app to the night with this number. */
  setNight(night) {
    this.env.BENCH_CLOCK_OFFSET = String(FIRST_NIGHT + night * (DAY_MS + 60_000) - Date.now())
  }

  /** Runs a program, and returns its output and costs. The CPU time includes all child processes. */
  async run(words, {mayFail = false} = {}) {
    for (const log of ['restic.log', 'ssh.log']) fs.writeFileSync(this.path(log), '')

    const script = '"$@"; code=$?; times >times; exit $code'
    const child = spawn('sh', ['-c', script, 'sh', ...words], {cwd: this.folder, env: this.env})
    child.stdin.end()
    const [stdout, stderr, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')])
    if (code !== 0 && !mayFail) throw new Error(`${words.join(' ')} exited with ${code}: ${stdout}${stderr}`)

    const total = (log) => sum(this.#read(log).split('\n').map(Number))
    return {
      stdout,
      cpuSeconds: secondsOfTimes(this.#read('times')),
      resticStarts: total('restic.log'),
      sshBytes: total('ssh.log'),
    }
  }

  /** Like `run`, and also returns the peak memory of the app without its child processes. */
  async homelab(args, options) {
    const costs = await this.run([process.execPath, '--require', this.path('preload.cjs'), APP, ...args], options)
    return {...costs, peakMiB: Number(this.#read('peak-kib')) / 1024}
  }

  /** Runs the backups of a night. */
  night(night) {
    this.setNight(night)
    return this.homelab(['autopilot', 'backup', 'run'])
  }

  #read(name) {
    return fs.readFileSync(this.path(name), 'utf8')
  }
}

export const sum = (numbers) => numbers.reduce((total, number) => total + number, 0)

/** Like `Promise.all`, but fails only when all have ended, so that no lab is removed while it is in use. */
export async function together(promises) {
  await Promise.allSettled(promises)
  return Promise.all(promises)
}
