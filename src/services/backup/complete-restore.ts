import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {restoreDifferences, type Difference} from '../../domain/backup/differences.js'
import {readDisk} from '../../domain/device/disks.js'
import type {Failure} from '../../domain/failure.js'
import {isDiskKey} from '../../domain/guest-config/keys.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {hasFilledPool} from '../../domain/storage/pool-watch.js'
import {prose, runOn, sentences, type Prose} from '../../domain/text/advice.js'
import {AccessRepository} from '../../repositories/access/access.js'
import {ConfigRepository} from '../../repositories/guest/config.js'
import {setArgv} from '../node/node-shell.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {PoolGuard} from '../storage/pool-guard.js'
import {addInitOptions, type MissingInitOptions} from './init-options.js'
import type {PreparedRestore} from './restore-request.js'

const EMPTY_DRIVE = 'none,media=cdrom'

/** Makes the changes that a restore request cannot express. Changes that are already made are skipped. */
export class RestoreCompletion extends Service {
  private readonly configs = this.pve.repository(ConfigRepository)

  /**
   * Returns the final configuration, and a warning for each change that failed. Fails only if the guest cannot be read,
   * or if a moved disk has filled its pool.
   */
  complete(
    prepared: PreparedRestore,
    guest: Guest,
    options: WaitOptions,
  ): ResultAsync<{readonly config: Readonly<Record<string, unknown>>; readonly warnings: Prose[]}, Failure> {
    const {attach, moves, saved} = prepared.plan
    const {isIsolatedLater, ssh} = prepared.request
    const {configs, guests, pve} = this
    const set = (changes: Record<string, string>) => this.set(prepared, guest, changes)
    return safeTry(async function* () {
      // A test guest gets them once it has its tags, which the SSH key of a deployed autopilot requires.
      const missing = isIsolatedLater ? undefined : yield* addInitOptions(pve, ssh, guest, saved)
      const config = yield* guests.config(guest)
      const warnings = missing === undefined ? [] : [missingWarning(guest, missing)]
      const unwanted = (prepared.request.recovery?.without ?? []).filter((key) => key !== 'lxc' && key in config)
      const detached = Object.entries(attach).filter(([key]) => !(key in config))
      const loaded = (prepared.drivesToEject ?? []).filter((key) => config[key] !== EMPTY_DRIVE)
      const misplaced = Object.entries(moves).filter(
        ([key, storage]) => readDisk('qemu', key, String(config[key])).storage !== storage,
      )
      // Proxmox VE refuses to remove a drive from a protected VM, even if its ISO image is missing. A killed attempt
      // may have left the VM unprotected.
      const isProtected = prepared.request.recovery !== undefined && saved.values['protection'] === '1'
      const unprotects = isProtected && unwanted.some((key) => isDiskKey(guest.type, key))
      const protects = unprotects || (isProtected && Number(config['protection']) !== 1)
      const changes: Record<string, string>[] = [
        ...(unprotects ? [{protection: '0'}] : []),
        ...unwanted.map((key) => ({delete: key})),
        ...(protects ? [{protection: '1'}] : []),
        ...loaded.map((key) => ({[key]: EMPTY_DRIVE})),
        ...detached.map(([key, value]) => ({[key]: value})),
      ]
      if (changes.length + misplaced.length === 0) return ok({config, warnings})

      for (const change of changes) warnings.push(...(await set(change)))
      // Proxmox VE has added the lines of the excluded disks to the notes.
      if (detached.length > 0 && warnings.length === 0 && prepared.plan.parameters['description'] === undefined) {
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

      return ok({config: yield* guests.config(guest), warnings})
    })
  }

  /** Compares a restored guest with its backup. Variables that the login cannot read do not count as missing. */
  async differences(
    {kind, plan}: PreparedRestore,
    {type, vmid}: Guest,
    config: Readonly<Record<string, unknown>>,
  ): Promise<Difference[]> {
    const all = restoreDifferences(type, kind, plan, config)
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

function missingWarning(guest: Guest, {command, keys, reason}: MissingInitOptions): Prose {
  const warning = `${guestLabel(guest)} lacks ${keys.join(', ')}: ${reason}`
  if (command === undefined) return warning
  return prose`${warning}. Run this on ${guest.node}, then restart the container: ${runOn('node', guest.node)`${command}`}`
}
