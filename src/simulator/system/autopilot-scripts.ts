import {changeSystem, systemOf} from './disk.js'
import {type CommandResult, failed, scriptOf, success} from './shell.js'

import type {World} from '../kernel/world.js'

/** The updates that every guest has until they are installed: name, installed version, new version. */
const UPDATES = [
  ['libc6', '2.36-9+deb12u8', '2.36-9+deb12u9'],
  ['openssl', '3.0.14-1~deb12u2', '3.0.15-1~deb12u1'],
] as const

const BROKEN = 'error while loading shared libraries: libc.so.6: invalid ELF header'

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
  const {isBroken, isUpdated, job} = systemOf(world, vmid)
  if (isBroken) return failed(`${words[0]}: ${BROKEN}`)
  const {script = '', args = []} = scriptOf(words) ?? {}
  const [folder = '', jobScript = ''] = args
  if (listsUpdates(words) && script.includes('apt-get')) return success(aptReport(isUpdated))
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
  return CHECKS.some((pattern) => pattern.test(script)) ? success() : undefined
}

/** True for the script that lists the available updates, with any package manager. */
export function listsUpdates(words: readonly string[]): boolean {
  return scriptOf(words)?.script.endsWith('\nlook') === true
}

/** Runs an update job at once, and keeps its report: exit code, updates before and after, and the log. */
function startJob(world: World, vmid: number, folder: string, script: string): void {
  if (!script.includes('\ninstall() {') || !script.includes('apt-get')) {
    const report = '127\n=== left\n=== log\nthe simulator cannot run this update; it only simulates apt\n'
    changeSystem(world, vmid, {job: {folder, report, breaksGuest: false}})
    return
  }

  const before = aptReport(systemOf(world, vmid).isUpdated)
  const log = UPDATES.map(([name, , version]) => `Setting up ${name} (${version}) ...\n`).join('')
  const report = `0\n${before}=== left\n${aptReport(true)}=== log\n${log}`
  const faults = [...world.store.of('faults').values()]
  const breaksGuest = faults.some(({spec}) => spec.kind === 'bad-update' && spec.vmid === vmid)
  changeSystem(world, vmid, {isUpdated: true, job: {folder, report, breaksGuest}})
}

function aptReport(isUpdated = false): string {
  const pending = isUpdated ? [] : UPDATES
  return [
    '== lists',
    'Hit:1 http://deb.debian.org/debian bookworm InRelease',
    'Reading package lists...',
    '== end 0',
    '== packages',
    '== updates',
    ...pending.map(
      ([name, installed, version]) => `Inst ${name} [${installed}] (${version} Debian:12.9/stable [amd64])`,
    ),
    '== end 0',
    '',
  ].join('\n')
}
