import {AGENT_INSTALL_FAILED} from '../../../domain/guest-config/seed-scripts.js'
import {parseScriptHeader} from '../../../domain/shell/script-name.js'
import type {CloudInitRun, GuestRecord} from '../../kernel/state.js'
import type {World} from '../../kernel/world.js'
import {agentAnswers} from '../../qemu/agent/commands.js'
import {cloudInitDrive, dump, nicsWithoutSettings} from '../../qemu/cloudinit.js'
import {parseNet} from '../../qemu/config/network.js'
import {drivesOf, isPlainCdrom} from '../../qemu/disk/drives.js'
import {type Seed, seedIn} from '../../storage/seed-image.js'
import {splitVolid} from '../../storage/volume-name.js'
import {findVolume} from '../../storage/volumes.js'
import {changeSystem, systemOf} from '../disk.js'
import {regenerateHostKeys} from '../host-keys.js'
import {DATA_SOURCE} from './status.js'
import {parseUserData, type UserData} from './user-data.js'

/** Seconds from the start of a VM. An agent that was already installed answers before the shortest run ends. */
const SECONDS = {init: 6, final: 14, shortRun: 15, install: 30, seedRun: 40, reboot: 30}
const BANNER = 'Cloud-init v. 25.1.4'
const AGENT_PACKAGE = 'qemu-guest-agent'
const STARTS_AGENT = /^(?=.*qemu-guest-agent).*(?:start|--now)\b/m
const INSTALLS_AGENT = /\b(?:install|add) .*qemu-guest-agent/

type Outcome = Omit<CloudInitRun, 'downNics'>

/**
 * Runs cloud-init in a VM that has just started, if it has a system, and a seed or a cloud-init drive. The disk changes at once,
 * while the agent, the status and the console follow the simulated time.
 */
export function runCloudInit(world: World, guest: GuestRecord): void {
  const {behaviour, config, run, vmid} = guest
  if (!behaviour || !run || run.isBootStuck) return

  const seed = attachedSeed(world, guest)
  if (!seed && !cloudInitDrive(config)) return

  const metaData = seed?.['meta-data'] ?? dump(world, guest, 'meta')
  const instanceId = /^instance-id: *(\S+)/m.exec(metaData)?.[1] ?? 'nocloud'
  const downNics = seed ? nicsMissingIn(seed, guest) : nicsWithoutSettings(config)
  let outcome: Outcome = {seconds: SECONDS.shortRun, errors: [], output: []}
  if (instanceId !== systemOf(world, vmid).instanceId) regenerateHostKeys(world, guest, instanceId)
  if (hasFault(world, vmid, 'cloud-init-hang')) {
    outcome = {seconds: 'never', errors: [], output: [stageLine('init', SECONDS.init)]}
  } else if (instanceId !== systemOf(world, vmid).instanceId) {
    changeSystem(world, vmid, {instanceId, seedErrors: []})
    if (seed) outcome = applySeed(world, guest, seed, canInstall(world, guest, downNics))
  }

  if (seed) outcome = withStatus(world, vmid, seed, outcome)

  world.store.of('guests').update(vmid, {run: {...run, cloudInit: {...outcome, downNics}}})
}

/** Imitates the client's `statusScript`, if the seed has it. A reboot only delays the status. */
function withStatus(world: World, vmid: number, seed: Seed, outcome: Outcome): Outcome {
  const {bootHooks, reboots} = userDataOf(seed)
  const script = bootHooks.map((hook) => headerOf(hook)).find((header) => header?.name === 'report-status')
  if (script === undefined) return outcome
  if (outcome.seconds === 'never') return {...outcome, statusSeconds: 'never'}
  if (outcome.errors.length > 0) changeSystem(world, vmid, {seedErrors: outcome.errors})
  else if (script.variant === 'template') changeSystem(world, vmid, {instanceId: undefined})
  return {...outcome, statusSeconds: outcome.seconds + (reboots ? SECONDS.reboot : 0)}
}

function userDataOf(seed: Seed): UserData {
  return parseUserData(Buffer.from(seed['user-data'] ?? '', 'latin1').toString())
}

/** The seed in one of a VM's CD-ROM drives; undefined if there is none. */
export function attachedSeed(world: World, {config, node}: GuestRecord): Seed | undefined {
  return drivesOf(config)
    .filter(([, drive]) => isPlainCdrom(drive) && splitVolid(drive.file) !== undefined)
    .map(([, drive]) => findVolume(world, drive.file, node))
    .filter((volume) => volume !== undefined)
    .map((volume) => seedIn(volume))
    .find((seed) => seed?.['user-data'] !== undefined && seed['meta-data'] !== undefined)
}

function nicsOf({config}: GuestRecord) {
  return Object.entries(config)
    .filter(([key]) => /^net\d+$/.test(key))
    .map(([key, value]) => ({key, ...parseNet(String(value))}))
}

function nicsMissingIn({'network-config': network}: Seed, guest: GuestRecord): string[] {
  const nics = nicsOf(guest)
  // Without this file, cloud-init uses DHCP on the first NIC.
  if (network === undefined) return nics.slice(1).map(({key}) => key)
  return nics.filter(({mac = ''}) => !network.includes(mac.toLowerCase())).map(({key}) => key)
}

function canInstall(world: World, guest: GuestRecord, downNics: readonly string[]): boolean {
  if (hasFault(world, guest.vmid, 'install-fail')) return false
  return nicsOf(guest).some(({key, properties}) => !downNics.includes(key) && properties.get('link_down') !== '1')
}

function hasFault(world: World, vmid: number, kind: 'cloud-init-hang' | 'install-fail'): boolean {
  return [...world.store.of('faults').values()].some(({spec}) => spec.kind === kind && (spec.vmid ?? vmid) === vmid)
}

function applySeed(world: World, guest: GuestRecord, seed: Seed, isOnline: boolean): Outcome {
  const {files, packages, scripts} = userDataOf(seed)
  writeFiles(world, guest.vmid, files)

  const hadAgent = agentAnswers(guest) !== undefined
  const anyScript = (pattern: RegExp): boolean => scripts.some(({text}) => isInstaller(text) || pattern.test(text))
  const installsAgent = !hadAgent && isOnline && (packages.includes(AGENT_PACKAGE) || anyScript(INSTALLS_AGENT))
  if (installsAgent) changeSystem(world, guest.vmid, {agent: 'unrestricted'})

  // Errors name modules as the image's cloud.cfg spells them. Debian uses hyphens.
  const errors: string[] = []
  const messages: string[] = []
  if (!isOnline && packages.length > 0) {
    const names = packages.map((name) => `'${name}'`).join(', ')
    const message = `Failed to install the following packages: {${names}}. See associated package manager logs for more details.`
    errors.push(`('package-update-upgrade-install', PackageInstallerError("${message}"))`)
    messages.push(message)
  }

  const failed = scripts.filter(({text}) => (isInstaller(text) ? !hadAgent && !installsAgent : scriptFails(text)))
  if (failed.some(({text}) => isInstaller(text))) {
    messages.push(`E: Unable to locate package ${AGENT_PACKAGE}`, AGENT_INSTALL_FAILED)
  }

  if (failed.length > 0) {
    const names = failed.map(({name}) => name).join(',')
    const message = `Runparts: ${failed.length} failures (${names}) in ${scripts.length} attempted commands`
    errors.push(`('scripts-user', RuntimeError('${message}'))`)
    messages.push('cc_scripts_user.py[WARNING]: Failed to run module scripts_user')
  }

  return {
    seconds: SECONDS.seedRun,
    ...(installsAgent && {agentSeconds: anyScript(STARTS_AGENT) ? SECONDS.install : 'never'}),
    errors,
    output: [
      stageLine('init', SECONDS.init),
      stageLine('modules:final', SECONDS.final),
      ...messages.map((text) => ({seconds: SECONDS.install, text})),
      {seconds: SECONDS.seedRun, text: `${BANNER} finished. Datasource ${DATA_SOURCE}.`},
    ],
  }
}

function stageLine(stage: string, seconds: number): CloudInitRun['output'][number] {
  return {seconds, text: `${BANNER} running '${stage}'. Up ${seconds}.00 seconds.`}
}

function writeFiles(world: World, vmid: number, written: UserData['files']): void {
  const files = new Map(Object.entries(systemOf(world, vmid).files ?? {}))
  for (const {append, content, path} of written) files.set(path, append ? (files.get(path) ?? '') + content : content)

  changeSystem(world, vmid, {files: Object.fromEntries(files)})
}

function headerOf(script: string) {
  return parseScriptHeader(script.replace(/^#!.*\n/, ''))
}

function isInstaller(script: string): boolean {
  return headerOf(script)?.name === 'install-agent'
}

/** Only `false` and `exit N` fail, unless they are indented. As in a shell, `false` counts as the last command, or with `set -e`. */
export function scriptFails(script: string): boolean {
  let stopsAtError = false
  let hasFailed = false
  for (const line of script.split('\n')) {
    if (/^(?:set|#!\S+) -\w*e/.test(line)) stopsAtError = true
    if (/^\s*(?:#|$)/.test(line)) continue

    const [, subshell, exitCode] = /^((?:ba)?sh -c ['"]?)?exit (\d+)/.exec(line) ?? []
    hasFailed = Number(exitCode ?? 0) !== 0 || /^(?:\/usr)?(?:\/bin\/)?false\s*$/.test(line)
    const exits = exitCode !== undefined && subshell === undefined
    if (exits || (hasFailed && stopsAtError)) break
  }

  return hasFailed
}
