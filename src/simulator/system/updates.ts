import {parseScriptHeader} from '../../domain/shell/script-name.js'
import type {SystemState} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {changeSystem, systemOf} from './disk.js'
import {type CommandResult, success} from './shell.js'

/** The updates that every guest has until they are installed: name, installed version, new version, origin. */
const UPDATES = [
  ['libc6', '2.36-9+deb12u8', '2.36-9+deb12u9', 'Debian:12.9/stable'],
  ['openssl', '3.0.14-1~deb12u2', '3.0.15-1~deb12u1', 'Debian-Security:12/stable-security'],
] as const
type Update = (typeof UPDATES)[number]

/** The result of an update job. */
interface JobResult {
  readonly exitCode: number
  readonly log: string
  /** The output of the package manager before and after the installation. */
  readonly before?: string
  readonly after?: string
  /** The changes to the guest's disk. Undefined if the job has failed, or has found the application up to date. */
  readonly changes?: SystemState
}

/** Lists the available updates, as apt does. */
export function listUpdates(world: World, vmid: number, script: string): CommandResult {
  return success(aptReport(pendingUpdates(world, vmid, script)))
}

/** Runs an update job at once, and keeps its report. Starting the same job again does nothing. */
export function startUpdateJob(world: World, vmid: number, folder: string, script: string): CommandResult {
  if (systemOf(world, vmid).job?.folder === folder) return success()

  const {after = '', before = '', changes, exitCode, log} = runJob(world, vmid, script)
  const logBytes = Buffer.from(log).toString('latin1')
  const report = `${exitCode}\n${before}=== left\n${after}=== log\n${logBytes}`
  const breaksGuest = changes !== undefined && hasFault(world, vmid, 'bad-update')
  const asksForReboot = changes !== undefined && hasFault(world, vmid, 'needs-reboot')
  changeSystem(world, vmid, {
    ...changes,
    ...(asksForReboot && {rebootAskedIn: startOf(world, vmid)}),
    job: {folder, report, breaksGuest},
  })
  return success()
}

/** Prints the report of a job: its exit code, the updates before and after it, and its log. */
export function pollUpdateJob(world: World, vmid: number, folder: string): CommandResult {
  const {job} = systemOf(world, vmid)
  return success(job?.folder === folder ? job.report : 'gone\n')
}

/** Deletes a job. A bad update breaks the guest only now, or else the autopilot would wait minutes for the report. */
export function removeUpdateJob(world: World, vmid: number, folder: string): CommandResult {
  const {job} = systemOf(world, vmid)
  if (job?.folder === folder) changeSystem(world, vmid, {job: undefined, isBroken: job.breaksGuest})
  return success()
}

export function needsReboot(world: World, vmid: number): boolean {
  const {rebootAskedIn} = systemOf(world, vmid)
  return rebootAskedIn !== undefined && rebootAskedIn === startOf(world, vmid)
}

const startOf = (world: World, vmid: number): number | undefined => world.store.of('guests').get(vmid)?.run?.startedAt

function hasFault(world: World, vmid: number, kind: 'bad-update' | 'needs-reboot'): boolean {
  const faults = [...world.store.of('faults').values()]
  return faults.some(({spec}) => spec.kind === kind && spec.vmid === vmid)
}

function runJob(world: World, vmid: number, script: string): JobResult {
  const strategy = parseScriptHeader(script)?.variant
  if (strategy === 'apt') return runApt(world, vmid, script)
  if (strategy === 'helper-script') return runHelperScript(world, vmid, script)
  return {exitCode: 127, log: 'the simulator cannot run this update; it only simulates apt\n'}
}

function runApt(world: World, vmid: number, script: string): JobResult {
  const pending = pendingUpdates(world, vmid, script)
  const installed = [...(systemOf(world, vmid).installed ?? []), ...pending.map(([name]) => name)]
  return {
    exitCode: 0,
    log: pending.map(([name, , version]) => `Setting up ${name} (${version}) ...\n`).join(''),
    before: aptReport(pending),
    after: aptReport([]),
    changes: installed.length === UPDATES.length ? {isUpdated: true} : {installed},
  }
}

/** Imitates `/usr/bin/update`, which a container has if it is tagged like those of the Proxmox community scripts. */
function runHelperScript(world: World, vmid: number, script: string): JobResult {
  const tags = String(world.store.of('guests').get(vmid)?.config['tags'] ?? '').split(/[;, ]/)
  if (!tags.includes('community-script')) return {exitCode: 127, log: 'sh: /usr/bin/update: not found\n'}
  // The real program fails without these environment variables.
  if (!script.includes(' TERM=')) return {exitCode: 1, log: 'TERM environment variable not set.\n'}
  if (!script.includes('PHS_SILENT=1')) return {exitCode: 255, log: 'whiptail: cannot open the terminal\n'}
  if (systemOf(world, vmid).isAppUpdated) return {exitCode: 0, log: '  ✔️  No update available: app (1.1.0)\n'}

  const log = '  ✔️  Update available: app 1.0.0 → 1.1.0\n  ✔️  Updated successfully!\n'
  return {exitCode: 0, log, changes: {isAppUpdated: true}}
}

/** Returns the updates that apt would install. If a script pins versions, it sees only those. */
function pendingUpdates(world: World, vmid: number, script: string): Update[] {
  const {installed = [], isUpdated = false} = systemOf(world, vmid)
  const pins = script.split('\n').find((line) => line.includes('Pin-Priority'))
  return UPDATES.filter(([name]) => !isUpdated && !installed.includes(name) && (pins?.includes(` ${name} `) ?? true))
}

function aptReport(pending: readonly Update[]): string {
  return [
    '== lists',
    'Hit:1 http://deb.debian.org/debian bookworm InRelease',
    'Reading package lists...',
    '== end 0',
    '== packages',
    '== updates',
    ...pending.map(
      ([name, installed, version, origin]) => `Inst ${name} [${installed}] (${version} ${origin} [amd64])`,
    ),
    '== end 0',
    '',
  ].join('\n')
}
