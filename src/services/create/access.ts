import {customFiles} from '../../domain/create/access-defaults.js'
import {hasCloudInitDrive} from '../../domain/create/vm-clone.js'
import type {GuestOnNode, GuestType} from '../../domain/guest.js'
import {parseNics, chooseAddresses, configuredInterfaces} from '../../domain/guest/address.js'
import {reachableAddress} from '../../domain/guest/hosts.js'
import type {WaitCondition} from '../../domain/guest/wait-condition.js'
import {hasAgent} from '../../domain/restore-test/boot-watch.js'
import {GuestRepository} from '../../repositories/guest/guests.js'
import type {Pve} from '../../repositories/pve.js'
import {AddressService} from '../guest/addresses.js'
import type {ExistingGuest} from './existing.js'
import type {CreatedGuest} from './report.js'

type Config = Readonly<Record<string, unknown>>

/** How to reach a guest after `vm create` or `lxc create`. */
interface GuestAccess {
  readonly address?: string | undefined
  /** True if the VM has an SSH key, but no way to report its address. */
  readonly needsAgent?: boolean
  /** The subcommand to run next. */
  readonly next?: 'console' | 'ssh' | 'start' | undefined
}

/** Conditions that a guest can meet before it has booted. */
const BEFORE_BOOT: ReadonlySet<WaitCondition['kind']> = new Set(['lock-free', 'running'] as const)

/**
 * Finds the address of a finished guest, and the command to run next. Values that cannot be read are omitted.
 * @param hasRootKey true if a container was given an SSH key, which its configuration does not show
 */
export async function accessTo(
  pve: Pve,
  guest: CreatedGuest | ExistingGuest,
  waitFor: readonly WaitCondition[],
  hasRootKey: boolean,
): Promise<GuestAccess> {
  const config = await pve.repository(GuestRepository).config(guest).unwrapOr<Config>({})
  const nics = parseNics(guest.type, config)

  const canReport = canReportAddress(guest.type, config)
  const address = await addressFrom(pve, guest, config, hasBooted(guest, waitFor))

  if (guest.status !== 'running') return {address, next: guest.status === 'stopped' ? 'start' : undefined}

  if (acceptsSsh(guest.type, config, hasRootKey)) {
    if (canReport || address !== undefined) return {address, next: 'ssh'}
    if (nics.length > 0 && config['cipassword'] === undefined) return {needsAgent: true}
  }

  const hasConsole = guest.type === 'lxc' || config['serial0'] === 'socket'
  return {address, next: hasConsole ? 'console' : undefined}
}

/** The address of a guest that was just started, if it is known without waiting for the boot. */
export async function knownAddress(pve: Pve, guest: GuestOnNode, isBooted: boolean): Promise<string | undefined> {
  const config = await pve.repository(GuestRepository).config(guest, {current: true}).unwrapOr<Config>({})
  return addressFrom(pve, guest, config, isBooted)
}

async function addressFrom(
  pve: Pve,
  guest: GuestOnNode,
  config: Config,
  isBooted: boolean,
): Promise<string | undefined> {
  const nics = parseNics(guest.type, config)
  // Asking an agent that has not started yet would only delay the command.
  const shouldAsk = isBooted && canReportAddress(guest.type, config)
  const reported = shouldAsk ? await pve.service(AddressService).ask(guest).unwrapOr([]) : []
  const configured = usesConfiguredAddresses(guest.type, config) ? configuredInterfaces(nics) : []
  return reachableAddress(chooseAddresses([...reported, ...configured], nics, 'interfaces'))?.address
}

function canReportAddress(type: GuestType, config: Config): boolean {
  return parseNics(type, config).length > 0 && (type === 'lxc' || hasAgent(config))
}

/** True if the guest was already running, or if the command has waited for something that follows the boot. */
function hasBooted(
  {changed, status, steps = []}: CreatedGuest | ExistingGuest,
  waitFor: readonly WaitCondition[],
): boolean {
  if (status !== 'running') return false

  const ranCloudInit = steps.some(({step}) => step === 'cloud-init')
  return !changed || ranCloudInit || followsBoot(waitFor)
}

/** True if a guest that meets these conditions has booted. */
export function followsBoot(conditions: readonly WaitCondition[]): boolean {
  return conditions.some(({kind}) => !BEFORE_BOOT.has(kind))
}

function usesConfiguredAddresses(type: GuestType, config: Config): boolean {
  return type === 'lxc' || (hasCloudInitDrive(config) && !customFiles(config).has('network'))
}

function acceptsSsh(type: GuestType, config: Config, hasRootKey: boolean): boolean {
  if (type === 'qemu') return hasCloudInitDrive(config) && config['sshkeys'] !== undefined

  // The container templates of most other distributions have no SSH server.
  return hasRootKey && (config['ostype'] === 'debian' || config['ostype'] === 'ubuntu')
}
