import {spawn} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {PROGRAM, RUNTIME} from '../cli/program.js'
import type {Dice} from '../placement/random-clusters.js'
import type {CopyLab} from './copy-lab.js'

const MIB = 2 ** 20
/** Each backup is copied to the server this many times, because creating one is slower than copying it. */
const TIMES = 6
/** The share of the data at which a copy counts as complete. Archives and packs differ slightly in size. */
const ALL = 0.97
/** Extends the interruption window past the transfer by this share, to also hit verification and pruning. */
const AFTERWARDS = 0.5
const POLL_MS = 5

export const ROUTES = ['files to a folder', 'files to a repository', 'one repository to another'] as const
export type CopyRoute = (typeof ROUTES)[number]

export interface CopyTrial {
  readonly route: CopyRoute
  readonly mebibytes: number
  /** How often the program is killed, and how often the connection is cut. */
  readonly kills: number
  readonly cuts: number
  readonly random: Dice
}

export interface CopyTrialResult {
  /** The violations found. */
  readonly broken: readonly string[]
  /** The data that each interruption caused to be sent twice, as a share of a full copy. */
  readonly resent: readonly number[]
}

interface Interruption {
  /** The interruption happens after this many bytes have arrived, plus a delay. */
  readonly afterBytes: number
  readonly afterMs: number
  begin(pid: number): void
}

/** Kills a program with all processes that it has started. */
const killAll = (pid: number): void => void process.kill(-pid, 'SIGKILL')

/** Interrupts the copying of backups at random moments, and lets the next run complete them. */
export async function copyKills(
  lab: CopyLab,
  {cuts, kills, mebibytes, random, route}: CopyTrial,
): Promise<CopyTrialResult> {
  const place = route === 'files to a folder' ? 'usb' : 'cloud'
  const copy = {...lab[place], schedule: 'sun 05:00', retention: {keep_last: 1}}
  const backend = route === 'one repository to another' ? 'restic' : 'files'
  lab.configure([place === 'usb' ? {...copy, rate: `${mebibytes}M`} : copy], {backend, retention: {keep_last: 2}})
  lab.prepareCloud()
  const size = mebibytes * MIB
  const broken: string[] = []
  const resent: number[] = []
  const backUp = async (): Promise<void> => {
    fs.writeFileSync(lab.at('photos/cat.jpg'), randomBytes(size))
    const {exitCode, result} = await lab.run('backup', 'run')
    if (exitCode !== 0) throw new Error(JSON.stringify(result))
  }

  /** Returns whether `status` reports the newest backup to be at the destination, and what it says about the copy. */
  const copyStatus = async (): Promise<{isDone: boolean; reported: string}> => {
    const {result} = await lab.run('status', 'photos')
    if (result.copies === undefined) throw new Error(JSON.stringify(result))

    const [{createdAt, state}] = result.copies
    const isDone = state === 'ok' && createdAt.slice(0, 19) === result.backupTime.slice(0, 19)
    return {isDone, reported: JSON.stringify({backupTime: result.backupTime, copy: result.copies[0]})}
  }

  /**
   * Returns how the newest copy differs from the source. Usually queries restic directly, which is faster than a
   * restore.
   */
  const difference = async (round: number): Promise<string> => {
    if (place === 'cloud' && round % TIMES !== 0) return lab.differenceInCloud(backend === 'files')

    const {exitCode, result} = await lab.run('backup', 'restore', 'photos', '--from', place, '--to', lab.at('restored'))
    const found = exitCode === 0 ? lab.difference(lab.at('restored')) : JSON.stringify(result)
    fs.rmSync(lab.at('restored'), {recursive: true, force: true, maxRetries: 10})
    return found
  }

  await backUp()
  let usualMs = (await copying(lab, place, size)).afterMs
  let again = (): void => {}
  for (let [round, copied] = [1, 0]; round <= kills + cuts; copied++) {
    const isCut = round > kills
    if (place === 'usb') {
      await backUp()
    } else if (copied % TIMES === 0) {
      await backUp()
      again = lab.keep()
    } else {
      again()
    }

    const moment = random.next() * (1 + AFTERWARDS)
    // The server either returns immediately, becomes unreachable, or stops responding.
    const outage = random.pick([undefined, 'away', 'silent'] as const)
    // Sometimes only the program itself dies, and restic goes on for a while.
    const kill = random.chance(0.25) ? (pid: number) => void process.kill(pid, 'SIGKILL') : killAll
    const before = lab.s3.received
    const hit = await copying(lab, place, size, {
      afterBytes: Math.min(moment, ALL) * size,
      afterMs: (Math.max(0, moment - 1) / AFTERWARDS) * usualMs,
      begin: isCut ? () => lab.s3.cut(outage) : kill,
    })
    lab.s3.repair()
    if (!hit.isInterrupted) {
      usualMs = hit.afterMs
      continue
    }

    const wrong = (what: string): number => broken.push(`${route}, round ${round}: ${what}`)
    const {isDone, reported} = await copyStatus()
    if (isDone && (await difference(round)) !== '') wrong('an incomplete copy is called ok')
    if (!isDone && hit.exitCode === 0) wrong(`a copy is missing that was made: ${reported}`)

    const next = await completing(lab, place)
    const remainingBytes = Math.max(0, 1 - moment) * size
    // restic may have carried on by itself.
    const more = hit.exitCode === 0 ? lab.s3.received - before - size : next.bytes - remainingBytes
    resent.push(Math.max(0, more) / size)
    if (next.problem !== undefined) wrong(`the next run failed: ${next.problem}`)

    const found = await difference(round)
    if (found !== '') wrong(`the copy is not the backup: ${found}`)

    round++
  }

  // An incomplete copy must be deleted once a newer backup replaces it.
  await backUp()
  await copying(lab, place, size, {afterBytes: MIB, afterMs: 0, begin: killAll})
  await backUp()
  await completing(lab, place)
  const left = unfinished(lab).map(({name}) => name)
  const locks = [...lab.s3.objects.keys()].filter((key) => key.startsWith('locks/'))
  return {
    broken: [...broken, ...[...left, ...locks].map((name) => `${route}: ${name} was left`)],
    resent,
  }
}

/** Copies in this process, which costs less, and counts the bytes that are sent or written. */
async function completing(lab: CopyLab, place: 'cloud' | 'usb') {
  const written = (): number =>
    place === 'cloud'
      ? lab.s3.received
      : Number(/^write_bytes: (\d+)/m.exec(fs.readFileSync('/proc/self/io', 'utf8'))?.[1])
  const before = written()
  const {exitCode, result} = await lab.run('backup', 'copy', '--to', place)
  return {bytes: written() - before, problem: exitCode === 0 ? undefined : JSON.stringify(result)}
}

/** Copies in a process of its own. Returns also for how long it ran after all data had arrived. */
async function copying(
  lab: CopyLab,
  place: 'cloud' | 'usb',
  size: number,
  interruption?: Interruption,
): Promise<{readonly exitCode: number | null; readonly afterMs: number; readonly isInterrupted: boolean}> {
  const before = lab.s3.received
  const child = spawn(RUNTIME, [PROGRAM, 'autopilot', 'backup', 'copy', '--to', place, '--json'], {
    env: {PATH: process.env.PATH, HOME: lab.home, HOMELAB_CONFIG_DIR: lab.home},
    detached: true,
    stdio: 'ignore',
  })
  const {afterBytes = ALL * size, afterMs = Number.POSITIVE_INFINITY} = interruption ?? {}
  let isInterrupted = false
  let arrivedAt: number | undefined
  const pollTimer = setInterval(() => {
    const arrived =
      place === 'cloud' ? lab.s3.received - before : unfinished(lab).reduce((sum, partial) => sum + partial.size, 0)
    if (arrived >= afterBytes) arrivedAt ??= performance.now()
    if (arrivedAt === undefined || performance.now() - arrivedAt < afterMs) return

    clearInterval(pollTimer)
    isInterrupted = true
    interruption?.begin(child.pid!)
  }, POLL_MS)
  const exitCode = await new Promise<number | null>((resolve, reject) => {
    child.on('error', reject).on('exit', resolve)
  })
  clearInterval(pollTimer)
  return {exitCode, isInterrupted, afterMs: performance.now() - (arrivedAt ?? performance.now())}
}

/** Copies on the disk that are not complete. */
function unfinished(lab: CopyLab): {readonly name: string; readonly size: number}[] {
  const folder = lab.at('usb/photos')
  const names = fs.existsSync(folder) ? fs.readdirSync(folder).filter((name) => name.endsWith('.part')) : []
  return names.map((name) => ({
    name,
    size: fs.statSync(path.join(folder, name), {throwIfNoEntry: false})?.size ?? 0,
  }))
}
