import {failedUnits} from './boot.js'
import {changeSystem, systemOf} from './disk.js'
import {type CommandResult, failed, scriptOf, success} from './shell.js'

import type {World} from '../kernel/world.js'

/** The updates that every guest has until they are installed: name, installed version, new version, origin. */
const UPDATES = [
  ['libc6', '2.36-9+deb12u8', '2.36-9+deb12u9', 'Debian:12.9/stable'],
  ['openssl', '3.0.14-1~deb12u2', '3.0.15-1~deb12u1', 'Debian-Security:12/stable-security'],
] as const
type Update = (typeof UPDATES)[number]

/** The error of every program in a guest that a bad update has broken. */
export const BROKEN = 'error while loading shared libraries: libc.so.6: invalid ELF header'

/** The scripts with which a restore test checks systemd, a port or a URL. They print nothing if the guest works. */
const CHECKS = [
  /^command -v systemctl /,
  /^grep -qsE .* \/proc\/net\/tcp /,
  /^command -v curl /,
  /^output=\$\(systemctl /,
]

/**
 * Answers the scripts that the autopilot runs in a guest, as a Debian system would. They are too complex for the simulated shell,
 * so they are recognized by their text. In a guest that a bad update has broken, every command fails.
 * @returns undefined for other commands
 */
export function runAutopilotScript(world: World, vmid: number, words: readonly string[]): CommandResult | undefined {
  const {isBroken, job} = systemOf(world, vmid)
  if (isBroken) return failed(`${words[0]}: ${BROKEN}`)
  const {script = '', args = []} = scriptOf(words) ?? {}
  const [folder = '', jobScript = ''] = args
  if (listsUpdates(words) && script.includes('apt-get')) return success(aptReport(pendingUpdates(world, vmid, script)))
  if (script.startsWith('mkdir -m 700 "$0"')) {
    if (job?.folder !== folder) startJob(world, vmid, folder, jobScript)
    return success()
  }

  if (script.startsWith('for look in ')) return success(job?.folder === folder ? job.report : 'gone\n')
  if (script === 'rm -rf "$0"' && job?.folder === folder) {
    // The guest only breaks now, because the autopilot would otherwise wait for minutes for the result of the job.
    changeSystem(world, vmid, {job: undefined, isBroken: job.breaksGuest})
    return success()
  }

  if (script === 'test -e /run/reboot-required') return {...success(), exitCode: 1}
  const guest = world.store.of('guests').get(vmid)
  if (guest && script.startsWith('command -v systemctl >/dev/null || exit 0; systemctl list-units --failed')) {
    const lines = failedUnits(guest).map((unit) => `${unit} failed\n`)
    return success(lines.join(''))
  }

  return CHECKS.some((pattern) => pattern.test(script)) ? success() : undefined
}

/** True for the script that lists the available updates, with any package manager. */
export function listsUpdates(words: readonly string[]): boolean {
  return scriptOf(words)?.script.endsWith('\nlook') === true
}

/** Runs an update job at once, and keeps its report: exit code, updates before and after, and the log. */
function startJob(world: World, vmid: number, folder: string, script: string): void {
  const faults = [...world.store.of('faults').values()]
  const isBad = faults.some(({spec}) => spec.kind === 'bad-update' && spec.vmid === vmid)
  if (script.includes('\n/usr/bin/update\n')) {
    const {exitCode, isUpdated = false, log} = runHelperScript(world, vmid, script)
    const bytes = Buffer.from(log).toString('latin1')
    const job = {folder, report: `${exitCode}\n=== left\n=== log\n${bytes}\n`, breaksGuest: isBad && isUpdated}
    changeSystem(world, vmid, {job, ...(isUpdated && {isAppUpdated: true})})
    return
  }

  if (!script.includes('\ninstall() {') || !script.includes('apt-get')) {
    const report = '127\n=== left\n=== log\nthe simulator cannot run this update; it only simulates apt\n'
    changeSystem(world, vmid, {job: {folder, report, breaksGuest: false}})
    return
  }

  const pending = pendingUpdates(world, vmid, script)
  const log = pending.map(([name, , version]) => `Setting up ${name} (${version}) ...\n`).join('')
  const report = `0\n${aptReport(pending)}=== left\n${aptReport([])}=== log\n${log}`
  const installed = [...(systemOf(world, vmid).installed ?? []), ...pending.map(([name]) => name)]
  const progress = installed.length === UPDATES.length ? {isUpdated: true} : {installed}
  changeSystem(world, vmid, {...progress, job: {folder, report, breaksGuest: isBad}})
}

/** Imitates `/usr/bin/update`, which a container has if it is tagged like those of the Proxmox community scripts. */
function runHelperScript(
  world: World,
  vmid: number,
  script: string,
): {exitCode: number; log: string; isUpdated?: boolean} {
  const tags = String(world.store.of('guests').get(vmid)?.config['tags'] ?? '').split(/[;, ]/)
  if (!tags.includes('community-script')) return {exitCode: 127, log: 'sh: /usr/bin/update: not found'}
  if (!script.includes(' TERM=')) return {exitCode: 1, log: 'TERM environment variable not set.'}
  if (!script.includes('PHS_SILENT=1')) return {exitCode: 255, log: 'whiptail: cannot open the terminal'}
  if (systemOf(world, vmid).isAppUpdated) return {exitCode: 0, log: '  ✔️  No update available: app (1.1.0)'}
  return {exitCode: 0, log: '  ✔️  Update available: app 1.0.0 → 1.1.0\n  ✔️  Updated successfully!', isUpdated: true}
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
