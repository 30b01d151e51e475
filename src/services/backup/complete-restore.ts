import {err, ok, type ResultAsync} from 'neverthrow'
import {restoreDifferences, type Difference} from '../../domain/backup/differences.js'
import {asSavedValues} from '../../domain/backup/root-settings.js'
import {linesToAttach, neededVolumes, type VolumeFate} from '../../domain/backup/volume-fates.js'
import {diskWithVolume, readDisk} from '../../domain/device/disks.js'
import type {Failure} from '../../domain/failure.js'
import {isDiskKey} from '../../domain/guest-config/keys.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {hasFilledPool} from '../../domain/storage/pool-watch.js'
import {prose, runOn, sentences, type Prose} from '../../domain/text/advice.js'
import {AccessRepository} from '../../repositories/access/access.js'
import {ConfigRepository} from '../../repositories/guest/config.js'
import {isRootLogin, setArgv} from '../node/node-shell.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {PoolGuard} from '../storage/pool-guard.js'
import {addInitOptions, type MissingInitOptions} from './init-options.js'
import type {PreparedRestore} from './restore-request.js'

const EMPTY_DRIVE = 'none,media=cdrom'

type Config = Readonly<Record<string, unknown>>

interface Completed {
  readonly config: Config
  readonly warnings: readonly Prose[]
  /** The volumes that the guest needs but lacks, each with the reason. */
  readonly unattached: readonly VolumeFate[]
}

/** Makes the changes that a restore request cannot express. Changes that are already made are skipped. */
export class RestoreCompletion extends Service {
  private readonly configs = this.pve.repository(ConfigRepository)

  /**
   * Returns the final configuration, and a warning for each change that failed. Fails only if the guest cannot be read,
   * or if a moved disk has filled its pool.
   */
  complete(prepared: PreparedRestore, guest: Guest, options: WaitOptions): ResultAsync<Completed, Failure> {
    const {moves, saved} = prepared.plan
    const {isIsolatedLater, ssh} = prepared.request
    const {configs, guests, pve} = this
    const set = (changes: Record<string, string>) => this.set(prepared, guest, changes)
    return this.steps(async function* () {
      // A test guest gets them once it has its tags, which the SSH key of a deployed autopilot requires.
      const missing = isIsolatedLater ? undefined : yield* addInitOptions(pve, ssh, guest, saved)
      const config = yield* guests.config(guest)
      const warnings = missing === undefined ? [] : [missingWarning(guest, missing)]
      const unwanted = (prepared.request.recovery?.without ?? []).filter((key) => key !== 'lxc' && key in config)
      const detached = neededVolumes(prepared.volumes).filter((volume) => slotOf(guest, config, volume) !== volume.key)
      const loaded = (prepared.drivesToEject ?? []).filter((key) => config[key] !== EMPTY_DRIVE)
      const misplaced = Object.entries(moves).filter(
        ([key, storage]) => readDisk('qemu', key, String(config[key])).storage !== storage,
      )
      // Proxmox VE refuses to remove a drive from a protected VM, and to add a mount point to a protected container. A
      // killed attempt may have left the guest unprotected.
      const isProtected = isProtectedAfter(prepared)
      const changesDisks =
        unwanted.some((key) => isDiskKey(guest.type, key)) || (guest.type === 'lxc' && detached.length > 0)
      const unprotects = isProtected && changesDisks
      const protects = unprotects || (isProtected && Number(config['protection']) !== 1)
      const changes: Record<string, string>[] = [
        ...(unprotects ? [{protection: '0'}] : []),
        ...unwanted.map((key) => ({delete: key})),
        ...loaded.map((key) => ({[key]: EMPTY_DRIVE})),
      ]
      if (!protects && changes.length + detached.length + misplaced.length === 0) {
        return ok({config, warnings, unattached: []})
      }

      for (const change of changes) warnings.push(...(await set(change)))

      const unattached: VolumeFate[] = []
      for (const volume of detached) {
        const reason = volume.reason ?? (await this.attach(prepared, guest, config, volume))
        if (reason !== undefined) unattached.push({...volume, reason})
      }

      if (protects) warnings.push(...(await set({protection: '1'})))

      // Proxmox VE has added the lines of a VM's excluded disks to its notes.
      const hasAllDisks = guest.type === 'qemu' && detached.length > 0 && unattached.length === 0
      if (hasAllDisks && prepared.plan.parameters['description'] === undefined) {
        await set(saved.description === undefined ? {delete: 'description'} : {description: saved.description})
      }

      for (const [key, storage] of misplaced) {
        const volumes = prepared.space.volumes.filter((volume) => volume.storage === storage)
        const guard = new PoolGuard(pve, {node: guest.node, type: guest.type, volumes}, options)
        const moved = await configs
          .move(guest, key, {storage, deleteSource: true})
          .andThen((upid) => guard.waitOk(upid, `move of ${key} of ${guestLabel(guest)} to ${storage}`))
        if (moved.isErr() && hasFilledPool(moved.error)) return err(moved.error)
        if (moved.isErr()) {
          warnings.push(sentences(`${key} was not moved to ${storage}: ${moved.error.message}`, moved.error.cleanup))
        }
      }

      const final = yield* guests.config(guest)
      // A request whose reply was lost may have attached its volume.
      const lacking = unattached.filter((volume) => slotOf(guest, final, volume) !== volume.key)
      return ok({config: final, warnings, unattached: lacking})
    })
  }

  /** Attaches a volume in its slot, or returns why that is not possible. */
  private async attach(
    {request: {ssh}}: PreparedRestore,
    guest: Guest,
    config: Config,
    volume: VolumeFate,
  ): Promise<string | undefined> {
    const {key = '', line = ''} = volume
    if (key in config) return 'its slot is in use'

    // Proxmox VE would attach that disk a second time, without an error.
    const namesake = slotOf(guest, config, volume)
    if (namesake !== undefined) return `it is gone, and ${namesake} now has its name`

    const needsShell = volume.volume.startsWith('/') && !(await isRootLogin(this.pve))
    const attached =
      needsShell && ssh !== undefined
        ? await ssh(guest.node, setArgv(guest.type, guest.vmid, {[key]: line}))
        : await this.configs.change(guest, `attach ${key} to ${guestLabel(guest)}`, {[key]: line}, {inTask: false})
    return attached.isOk() ? undefined : attached.error.message
  }

  /** Compares a restored guest with its backup. Variables that the login cannot read do not count as missing. */
  async differences(
    {kind, plan, volumes}: PreparedRestore,
    {type, vmid}: Guest,
    config: Readonly<Record<string, unknown>>,
  ): Promise<Difference[]> {
    const attached = linesToAttach(volumes)
    const all = restoreDifferences(type, kind, plan, config).filter(({key}) => !(key in attached))
    const others = all.filter(({key}) => key !== 'env')
    if ('env' in config || others.length === all.length) return all

    const path = `/vms/${vmid}`
    const permissions = await this.pve.repository(AccessRepository).permissions(path)
    const isHidden = permissions.isOk() && !Object.hasOwn(permissions.value[path] ?? {}, 'VM.Config.Options')
    return isHidden ? others : all
  }

  private async set(
    {request, route}: PreparedRestore,
    guest: Guest,
    changes: Record<string, string>,
  ): Promise<Prose[]> {
    const words = setArgv(guest.type, guest.vmid, changes)
    const changed =
      route.via === 'ssh' && request.ssh !== undefined
        ? await request.ssh(guest.node, words)
        : await this.configs.change(guest, `change ${guestLabel(guest)}`, changes, {inTask: false})
    return changed.isOk()
      ? []
      : [prose`${changed.error.message}. To retry it, run on ${guest.node}: ${runOn('node', guest.node)`${words}`}`]
  }
}

/** True if the restored guest is meant to be protected. */
export function isProtectedAfter({plan}: PreparedRestore): boolean {
  return Number(plan.parameters['protection'] ?? plan.saved.values['protection']) === 1
}

/** The slot in which a guest uses a volume. */
function slotOf({type}: Guest, config: Config, {volume}: VolumeFate): string | undefined {
  const values = asSavedValues(config)
  const disk = diskWithVolume(type, {now: values, next: values}, volume)
  return disk?.unused === false ? disk.key : undefined
}

function missingWarning(guest: Guest, {command, keys, reason}: MissingInitOptions): Prose {
  const warning = `${guestLabel(guest)} lacks ${keys.join(', ')}: ${reason}`
  if (command === undefined) return warning
  return prose`${warning}. Run this on ${guest.node}, then restart the container: ${runOn('node', guest.node)`${command}`}`
}
