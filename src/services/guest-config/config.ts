import {err, errAsync, ok, okAsync, safeTry, ResultAsync, type Result} from 'neverthrow'
import {checkNewNames, nameWarnings} from '../../domain/create/names.js'
import {defined} from '../../domain/defined.js'
import {volumesToDelete} from '../../domain/device/deletion.js'
import {dependentSettings, dependentValues} from '../../domain/device/dependent-settings.js'
import {checkVolumesKept, newDiskStorages, withCurrentMacs} from '../../domain/device/replacement.js'
import {cloudInitSlot} from '../../domain/device/slots.js'
import {fail, failAsync, failure, type Failure} from '../../domain/failure.js'
import {cloudInitDrive} from '../../domain/guest-config/cloud-init.js'
import {
  configDifferences,
  difference,
  plainValue,
  readConfigValue,
  readConfigWithSecrets,
  sameConfigValue,
  wireValue,
  type ConfigDifference,
  type ConfigValue,
  type ConfigValues,
} from '../../domain/guest-config/config.js'
import {
  configKind,
  isCloudInitKey,
  isDiskKey,
  isRequestParameter,
  isSecretKey,
  unknownKey,
  checkNoRawLxcKey,
} from '../../domain/guest-config/keys.js'
import type {GuestOptions} from '../../domain/guest-config/options.js'
import {needsRoot, rootOptionsIn, withoutRootOptions} from '../../domain/guest-config/root-options.js'
import {commandTopic, guestLabel, type Guest, type GuestType} from '../../domain/guest.js'
import {checkGuestName} from '../../domain/guest/name.js'
import {readOrigin, withOrigin, type Origin} from '../../domain/guest/origin.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {MASK} from '../../domain/text/mask.js'
import type {Secret} from '../../domain/text/secret.js'
import {isGuestLockTimeout} from '../../repositories/failure.js'
import {ConfigRepository, type PendingField} from '../../repositories/guest/config.js'
import type {ConfigView} from '../../repositories/guest/guests.js'
import {ReleaseGate} from '../access/release.js'
import {VolumeUseService, WAIT_FOR_NODE} from '../guest/volume-use.js'
import {followingMigration} from '../lookup/follow-guest.js'
import {guestChange, type GuestChange} from '../lookup/guests.js'
import {NameConflicts, fallbackName} from '../lookup/namesakes.js'
import {isRootLogin, type NodeShell} from '../node/node-shell.js'
import {type Plan, makePlan, type ApplyOptions} from '../operation/plan.js'
import {retryIfLocked, retryIfLost} from '../operation/repeat.js'
import {Service} from '../service.js'
import {importWrites, PoolGuard} from '../storage/pool-guard.js'
import {StorageServers} from '../storage/servers.js'
import {AddressCheck} from './address-check.js'
import {checkAsRoot, rootKeys, rootNote, setAsRoot, type RootChange} from './as-root.js'
import {OptionCheck} from './option-check.js'
import {keepOtherVariables} from './variables.js'

/** A guest with its configuration. */
export interface ConfigReading {
  readonly guest: Guest
  /** Includes the values of a container's variables, which are secrets. */
  readonly values: ConfigValues
  /** Digest of the configuration file, which changes with every modification. */
  readonly digest?: string
  /** The homelab marker in the guest's notes, which must survive a change of the notes. */
  readonly origin?: Origin
}

/** A value of the configuration, and its pending change. */
export interface PendingValue {
  readonly key: string
  readonly value?: ConfigValue
  readonly pending?: ConfigValue
  readonly deleted: boolean
}

/** Requested changes, with values as users write them. */
export interface ConfigRequest {
  readonly set: Readonly<Record<string, string>>
  readonly secrets?: Readonly<Record<string, Secret>>
  readonly delete?: readonly string[]
  /** Names of a container's variables to remove. Those in `set.env` are merged with the others. */
  readonly deleteVariables?: readonly string[]
  /** Keys whose pending changes are discarded. */
  readonly revert?: readonly string[]
  /** Allow a name or static address that another guest has, or a name that is a number. */
  readonly allowDuplicate?: boolean
  /** Allow a new volume in a slot that already has one. */
  readonly replace?: boolean
  /** Changes the options that are reserved for root@pam. Without it, the server refuses them. */
  readonly ssh?: NodeShell
}

export interface ConfigPreview {
  /** Differences to the current configuration; empty if there is nothing to change. */
  readonly changes: readonly ConfigDifference[]
}

/** A planned change, with the configuration that it is based on. */
export type ConfigPlan = Plan<ConfigPreview, ConfigChange> & {readonly reading: ConfigReading}

/** The values to send, and the changes that they make. */
interface ConfigDelta extends ConfigPreview {
  /** Warnings, e.g. about a name that another guest has. */
  readonly warnings?: readonly string[]
  readonly reading: ConfigReading
  readonly update: GuestOptions
  /** The changes that go over SSH. They are not in `update`. */
  readonly root?: RootChange & {readonly ssh: NodeShell}
  /** True if no other guest may have the new name. */
  readonly isUnique?: boolean
  /** True if the change must run in a task, because changing a disk may take longer than a request. */
  readonly inTask: boolean
}

/** Result of a change. */
export interface ConfigChange extends GuestChange {
  readonly changes: readonly ConfigDifference[]
  /** Changed keys that take effect with the next start of the guest. */
  readonly pendingRestart?: readonly string[]
  /** True if the cloud-init drive of the running guest still has the old values. */
  readonly pendingCloudInit?: true
  /** True if cloud-init settings were changed, but the VM has no cloud-init drive. */
  readonly noCloudInitDrive?: true
  /** With `noCloudInitDrive`: a free slot in which the guest would see the drive, e.g. `scsi30`. */
  readonly cloudInitSlot?: string
  readonly warnings?: readonly string[]
}

/** Reads and changes configurations. If another user has modified the configuration since it was read, the change is refused, not repeated. */
export class ConfigService extends Service {
  private readonly configs = this.pve.repository(ConfigRepository)
  private readonly namesakes = this.pve.service(NameConflicts)
  private readonly releases = this.pve.service(ReleaseGate)
  private readonly volumeUse = this.pve.service(VolumeUseService)

  read(guest: Guest, view: ConfigView = {}): ResultAsync<ConfigReading, Failure> {
    return followingMigration(this.cluster, guest, (at) =>
      this.guests.config(at, view).map((fields) => ({
        guest: at,
        values: readConfigWithSecrets(at.type, fields),
        ...(typeof fields.digest === 'string' && {digest: fields.digest}),
        ...defined({origin: readOrigin(fields['description'], at.vmid)}),
      })),
    )
  }

  /** All keys, with their pending changes. */
  pending(guest: Guest): ResultAsync<PendingValue[], Failure> {
    return followingMigration(this.cluster, guest, (at) => this.configs.pending(at)).map((fields) =>
      pendingValues(guest.type, fields),
    )
  }

  /**
   * Checks keys and values, independently of a guest.
   * @returns the request with its values as they are sent
   */
  check(type: GuestType, request: ConfigRequest): ResultAsync<ConfigRequest, Failure> {
    const set: Record<string, string> = {}
    for (const [key, text] of Object.entries(request.set)) {
      if (isSecretKey(key)) return errAsync(secretAsArgument(type, key))

      const value = key === nameKey(type) ? checkGuestName(text) : wireValue(type, key, text)
      if (value.isErr()) return errAsync(value.error)

      set[key] = value.value
    }

    const removals = [...(request.delete ?? []), ...(request.revert ?? [])]
    const twice = removals.find((key, index) => key in set || removals.indexOf(key) !== index)
    if (twice !== undefined) {
      return failAsync('usage', `${twice} is used more than once`, {
        hint: 'Set, delete or revert each key only once',
        details: {field: twice},
      })
    }

    const named = [...removals, ...Object.keys({...set, ...request.secrets}), ...(request.deleteVariables ?? [])]
    if (named.length === 0) {
      return failAsync('usage', 'nothing to change', {hint: 'Give key=value, --unset KEY or --revert KEY'})
    }

    const keys = [...Object.keys(set), ...removals]
    const supported = checkNoRawLxcKey(type, keys)
    if (supported.isErr()) return errAsync(supported.error)

    const parameter = keys.find(isRequestParameter)
    if (parameter !== undefined) return errAsync(unknownKey(type, parameter))

    const strange = keys.find((key) => configKind(type, key) === undefined)
    const checked = {...request, set}
    if (strange === undefined) return okAsync(checked)
    // A newer server may support keys that are unknown here, so it decides.
    return this.releases
      .isDescribed()
      .andThen((isDescribed) => (isDescribed ? errAsync(unknownKey(type, strange)) : okAsync(checked)))
  }

  /**
   * Plans a change, based on the guest's current configuration.
   * @param request the result of `check`
   */
  plan(guest: Guest, request: ConfigRequest): ResultAsync<ConfigPlan, Failure> {
    return this.read(guest).andThen((reading) => this.planFor(reading, request))
  }

  /**
   * Like `plan`, for changes that depend on what was read. Fails like `checkVolumesKept` and `keepOtherVariables`.
   * @returns a plan that fails with `digest-changed` if the configuration was changed in the meantime
   */
  planFor(reading: ConfigReading, request: ConfigRequest): ResultAsync<ConfigPlan, Failure> {
    const {guest, values} = reading
    const hint = 'To keep the data, use "disk set" or "disk resize". To detach the old volume, add --replace'
    const kept = request.replace ? ok() : checkVolumesKept(guest.type, values, request.set, hint)
    if (kept.isErr()) return errAsync(kept.error)

    return this.steps(async function* () {
      const pending =
        (request.revert ?? []).length === 0 ? okAsync<PendingValue[], Failure>([]) : this.pending(reading.guest)
      const [merged, waiting] = yield* ResultAsync.combine([
        keepOtherVariables(this.pve, guest, values, request),
        pending,
      ])

      const dependent = withDependentSettings(reading, merged)
      let delta = deltaOf(reading, dependent.request, waiting)
      delta = yield* this.checkName(delta, request.allowDuplicate ?? false)
      const addresses = this.pve.service(AddressCheck)
      const unchecked = request.allowDuplicate ? [] : yield* addresses.checkChange(guest, values, request.set)

      const storages = newDiskStorages(guest.type, values, request.set)
      yield* await this.pve
        .service(StorageServers)
        .requireNotServed(guest, [values, {...values, ...request.set}], storages)

      delta = yield* this.checkDeletedVolumes(delta)
      delta = await this.withObjections(delta, request)
      delta = yield* this.withRootChange(delta, request)

      const {changes, root} = delta
      const warnings = [
        ...(delta.warnings ?? []),
        ...unchecked,
        ...backupWarnings(reading, request),
        ...dependent.notes,
      ]
      if (root !== undefined) warnings.push(rootNote(root))

      const plan = makePlan<ConfigPreview, ConfigChange>({
        preview: {changes},
        changes: changes.length > 0,
        warnings,
        apply: (options) =>
          root === undefined
            ? retryIfLocked(() => this.execute(delta, options), isGuestLockTimeout)
            : this.executeWithRoot(delta, root, options),
      })
      return ok({...plan, reading})
    })
  }

  /** Moves the options that the API would refuse from `update` to `root`. */
  private withRootChange(delta: ConfigDelta, {ssh}: ConfigRequest): ResultAsync<ConfigDelta, Failure> {
    const {pve} = this
    const {guest, values} = delta.reading
    const {delete: deleted, digest: _digest, ...options} = delta.update
    const deletions = deleted?.toString().split(',') ?? []
    const remove = deletions.filter((key) => needsRoot(guest.type, key, values, {}))
    const change = {guest, set: rootOptionsIn(guest.type, options, values), remove}
    return safeTry(async function* () {
      if (ssh === undefined || rootKeys(change).length === 0 || (await isRootLogin(pve))) return ok(delta)

      yield* checkAsRoot(pve, ssh, change)
      const others = deletions.filter((key) => !remove.includes(key))
      const update = {...withoutRootOptions(options, change.set), ...(others.length > 0 && {delete: others.join(',')})}
      return ok({...delta, update, root: {...change, ssh}})
    })
  }

  /** Root's options come first, because others may refer to them, as a boot order does. */
  private executeWithRoot(
    delta: ConfigDelta,
    root: NonNullable<ConfigDelta['root']>,
    options: ApplyOptions,
  ): ResultAsync<ConfigChange, Failure> {
    const {changes, reading, update} = delta
    const {guest} = reading
    return this.steps(async function* () {
      yield* setAsRoot(this.pve, root.ssh, root, reading.digest)
      if (Object.keys(update).length === 0) {
        return this.report(guest, {...guestChange(guest, guest.status, true), changes}, changes)
      }

      return this.read(guest)
        .map((now) => ({...delta, reading: now, update: {...update, ...defined({digest: now.digest})}}))
        .andThen((rest) => retryIfLocked(() => this.execute(rest, options), isGuestLockTimeout))
        .mapErr((failed) => ({
          ...failed,
          message: `changed ${rootKeys(root).join(', ')}, but the other options failed: ${failed.message}`,
        }))
    })
  }

  /** Warns about values that a newer server may reject. An unknown key that the guest already has is evidently valid. */
  private async withObjections(delta: ConfigDelta, {set}: ConfigRequest): Promise<ConfigDelta> {
    const {guest, values} = delta.reading
    const isChecked = (key: string) =>
      key in delta.update && (values[key] === undefined || configKind(guest.type, key) !== undefined)
    const options = Object.fromEntries(Object.entries(set).filter(([key]) => isChecked(key)))
    if (Object.keys(options).length === 0 || (await this.releases.isDescribed().unwrapOr(true))) return delta

    const checked = await this.pve.service(OptionCheck).check({type: guest.type, existing: true, options})
    const warnings = [...(delta.warnings ?? []), ...checked.unwrapOr([])]
    return warnings.length === 0 ? delta : {...delta, warnings}
  }

  /** Removing `unusedN` deletes its volume, so no other guest may use it. */
  private checkDeletedVolumes(delta: ConfigDelta): ResultAsync<ConfigDelta, Failure> {
    const {guest, values} = delta.reading
    const keys = delta.changes
      .filter(({after, key}) => after === undefined && key.startsWith('unused'))
      .map(({key}) => key)
    const deleted = volumesToDelete(guest, values).filter(({key = ''}) => keys.includes(key))
    return this.volumeUse
      .requireExclusive(guest, deleted, `remove ${keys.join(', ')} of ${guestLabel(guest)}`, {
        offlineHint: WAIT_FOR_NODE,
      })
      .map((warnings) =>
        warnings.length === 0 ? delta : {...delta, warnings: [...(delta.warnings ?? []), ...warnings]},
      )
  }

  /** Refuses a new name that would not identify this guest alone. */
  private checkName(delta: ConfigDelta, allowDuplicate: boolean): ResultAsync<ConfigDelta, Failure> {
    const {type, vmid} = delta.reading.guest
    const after = delta.changes.find(({key}) => key === nameKey(type))?.after
    if (after === undefined) return okAsync(delta)

    const name = String(after)
    return this.cluster.current({}).andThen(({guests}) => {
      const others = guests.filter((guest) => guest.vmid !== vmid)
      const warnings = [...(delta.warnings ?? []), ...nameWarnings(name, others)]
      const free = allowDuplicate ? ok(undefined) : checkNewNames([name], others)
      return free.map(() => ({...delta, isUnique: !allowDuplicate, ...(warnings.length > 0 && {warnings})}))
    })
  }

  private async execute(plan: ConfigDelta, waitOptions: ApplyOptions): Promise<Result<ConfigChange, Failure>> {
    const {reading, changes} = plan
    if (changes.length === 0) return ok({...guestChange(reading.guest, reading.guest.status, false), changes: []})

    const sent = await retryIfLost(() => this.send(plan))
    if (sent.isErr()) {
      const {kind} = sent.error
      if (kind === 'digest-changed') return err(await this.concurrentChangeFailure(plan, sent.error))
      // The server may have made the change, but was too busy to reply in time.
      if (kind !== 'outcome-unknown' || !(await this.isApplied(plan))) return err(sent.error)
    }

    const {guest, upid} = sent.unwrapOr({guest: reading.guest, upid: undefined})
    const claimed = plan.isUnique === true ? await this.claimName(plan, guest, waitOptions.signal) : ok(undefined)
    if (claimed.isErr()) return err(claimed.error)

    const {warnings} = plan
    const done = {...guestChange(guest, guest.status, true), changes, ...(warnings !== undefined && {warnings})}
    if (upid === undefined) return this.report(guest, done, changes)

    const values = Object.fromEntries(changes.map(({after, key}) => [key, after]))
    const guard = new PoolGuard(this.pve, importWrites(guest, values), waitOptions)
    if (waitOptions.detach === true) {
      await guard.leaveUnwatched()
      return ok({...done, upid})
    }

    const task = await guard.waitOk(upid, `configuration of ${guestLabel(guest)}`)
    if (task.isErr()) return err(task.error)
    return this.report(guest, {...done, task: task.value}, changes)
  }

  /** Reverts a rename if another guest got the same name at the same time. */
  private async claimName({changes}: ConfigDelta, guest: Guest, signal?: AbortSignal): Promise<Result<void, Failure>> {
    const {type, vmid} = guest
    const key = nameKey(type)
    const {after, before} = changes.find((change) => change.key === key)!
    const name = String(after)
    const owner = await this.namesakes.owner({name, vmid}, signal)
    if (owner === undefined) return ok(undefined)

    let now = name
    // The former name may be taken by now, too.
    for (const other of [String(before ?? ''), fallbackName(name, vmid)].filter((fallback) => fallback !== '')) {
      const changed = await this.configs.change(guest, `rename ${guestLabel(guest)}`, {[key]: other}, {inTask: false})
      if (changed.isErr()) break

      now = other
      if ((await this.namesakes.owner({name: now, vmid}, signal)) === undefined) break
    }

    return fail(
      'already-exists',
      `${guestLabel(owner)} on ${owner.node} got this name at the same time; the renamed guest is now ${guestLabel({...guest, name: now})}`,
      {hint: 'Choose another name, or add --allow-duplicate', details: {names: [name], vmids: [owner.vmid]}},
    )
  }

  private send({inTask, reading, update}: ConfigDelta) {
    const {guest: read, origin} = reading
    const {description} = update
    const isMarked = description !== undefined && origin !== undefined
    const options = isMarked ? {...update, description: withOrigin(description, read.vmid, origin)} : update
    return followingMigration(this.cluster, read, (guest) =>
      this.configs.change(guest, `configure ${guestLabel(guest)}`, options, {inTask}).map((upid) => ({guest, upid})),
    )
  }

  /** Reports the new configuration: values as the server stores them, and changes that need a restart. */
  private async report(
    guest: Guest,
    done: ConfigChange,
    changes: readonly ConfigDifference[],
  ): Promise<Result<ConfigChange, Failure>> {
    const pending = await this.pending(guest)
    if (pending.isErr()) return ok(done)

    const now = new Map(pending.value.map((value) => [value.key, value]))
    const waiting = changes.map(({key}) => key).filter((key) => hasPendingChange(now.get(key)))
    const next = (key: string): ConfigValue | undefined => {
      const value = now.get(key)
      return value === undefined || value.deleted ? undefined : (value.pending ?? value.value)
    }

    const cloudInit = await this.aboutCloudInit(guest, changes, next, [...now.keys()])
    // The server may normalize a value so that nothing changes, e.g. tags that only differ in case.
    // Variables are masked, so they cannot be compared again.
    const made = changes
      .map((change) => (change.key === 'env' ? change : difference(change.key, change.before, next(change.key))))
      .filter(({key, before, after}) => key === 'env' || isSecretKey(key) || !sameConfigValue(key, before, after))
    return ok({
      ...done,
      changed: made.length > 0,
      changes: made,
      ...(waiting.length > 0 && {pendingRestart: waiting}),
      ...cloudInit,
    })
  }

  /** Notes about the cloud-init drive. A running VM uses the old drive until its next start, unless the drive is hotpluggable. */
  private async aboutCloudInit(
    guest: Guest,
    changes: readonly ConfigDifference[],
    next: (key: string) => ConfigValue | undefined,
    keys: readonly string[],
  ): Promise<Pick<ConfigChange, 'cloudInitSlot' | 'noCloudInitDrive' | 'pendingCloudInit'>> {
    if (guest.type !== 'qemu' || !changes.some(({key}) => isCloudInitKey(key))) return {}

    const config = Object.fromEntries(keys.map((key) => [key, next(key)]))
    if (cloudInitDrive(config) === undefined) {
      return {noCloudInitDrive: true, ...defined({cloudInitSlot: cloudInitSlot(config).unwrapOr(undefined)})}
    }

    if (
      String(next('hotplug') ?? '')
        .split(/[,;\s]+/)
        .includes('cloudinit')
    ) {
      return {}
    }

    return (await this.guests.status(guest)).unwrapOr('stopped') === 'stopped' ? {} : {pendingCloudInit: true}
  }

  private async isApplied({reading, changes, update}: ConfigDelta): Promise<boolean> {
    if (changes.some(({after}) => after === MASK)) return false

    const sent = ({key, after}: ConfigDifference) => (key === 'env' ? update[key]?.toString() : after)
    const now = await this.read(reading.guest)
    return now
      .map(({values}) => changes.every((change) => sameConfigValue(change.key, values[change.key], sent(change))))
      .unwrapOr(false)
  }

  private async concurrentChangeFailure({reading, changes}: ConfigDelta, failed: Failure): Promise<Failure> {
    const {guest, values} = reading
    const now = await this.read(guest)
    const meanwhile = now.isOk() ? configDifferences(values, now.value.values) : []
    const noun = commandTopic(guest.type)
    const what =
      meanwhile.length === 0
        ? 'its snapshots changed, or a change was reverted'
        : meanwhile.map((difference) => formatDifference(difference)).join('; ')
    return failure(
      'digest-changed',
      `${guestLabel(guest)} was changed in the meantime (${what}); nothing was changed`,
      {
        hint: prose`Check it and try again: ${homelab`proxmox ${noun} config show ${guest.name ?? guest.vmid}`}`,
        details: {...failed.details, vmid: guest.vmid, node: guest.node, changedMeanwhile: meanwhile, wanted: changes},
      },
    )
  }
}

/** Adds the settings of a VM that follow the requested ones, and returns a note about each. */
function withDependentSettings(
  {guest, values}: ConfigReading,
  request: ConfigRequest,
): {request: ConfigRequest; notes: string[]} {
  if (guest.type !== 'qemu') return {request, notes: []}

  const {delete: deleted = [], revert = [], set} = request
  const changes = {...Object.fromEntries(deleted.map((key) => [key, null])), ...set}
  const settings = dependentSettings(values, changes).filter(({key}) => !revert.includes(key))
  const removed = settings.filter(({value}) => value === null).map(({key}) => key)
  return {
    request: {...request, set: {...set, ...dependentValues(settings)}, delete: [...deleted, ...removed]},
    notes: settings.map(({note}) => note),
  }
}

function deltaOf(reading: ConfigReading, request: ConfigRequest, pending: readonly PendingValue[]): ConfigDelta {
  const {guest, values, digest} = reading
  const changes: ConfigDifference[] = []
  const set: Record<string, string> = {}
  for (const [key, text] of Object.entries(withCurrentMacs(guest.type, values, request.set))) {
    const after = readConfigValue(guest.type, key, text)
    if (sameConfigValue(key, values[key], after)) continue

    set[key] = text
    changes.push(difference(key, values[key], after))
  }

  for (const key of Object.keys(request.secrets ?? {})) changes.push(difference(key, values[key], MASK))

  const deletions = (request.delete ?? []).filter((key) => values[key] !== undefined)
  for (const key of deletions) changes.push(difference(key, values[key], undefined))

  const reverted = pending.filter((value) => (request.revert ?? []).includes(value.key) && hasPendingChange(value))
  for (const {key, value} of reverted) changes.push(difference(key, values[key], value))

  const warnings = typoWarnings(reading, request)
  return {
    reading,
    changes,
    ...(warnings.length > 0 && {warnings}),
    update: {
      ...set,
      ...request.secrets,
      ...(deletions.length > 0 && {delete: deletions.join(',')}),
      ...(reverted.length > 0 && {revert: reverted.map(({key}) => key).join(',')}),
      ...(digest !== undefined && {digest}),
    },
    inTask: guest.type === 'qemu' && [...Object.keys(set), ...deletions].some((key) => isDiskKey('qemu', key)),
  }
}

/** Raw options are sent as given, and the API leaves a new mount point out of backups. */
function backupWarnings({values}: ConfigReading, {set}: ConfigRequest): string[] {
  return Object.entries(set)
    .filter(([key, value]) => /^mp\d+$/.test(key) && values[key] === undefined && !/^\/|\bbackup=/.test(value))
    .map(([key]) => `backups will leave out ${key}, because it has no backup=1`)
}

/** The server never sees the removal of a key that is not set, so it cannot report a typo in it. */
function typoWarnings({guest, values}: ConfigReading, request: ConfigRequest): string[] {
  return [...(request.delete ?? []), ...(request.revert ?? [])]
    .filter((key) => values[key] === undefined && configKind(guest.type, key) === undefined)
    .flatMap((key) => {
      const meant = unknownKey(guest.type, key).details?.suggestion
      return typeof meant === 'string' ? [`"${key}" is not a known key. Did you mean ${meant}?`] : []
    })
}

/** The key of a guest's name. */
export function nameKey(type: GuestType): 'hostname' | 'name' {
  return type === 'qemu' ? 'name' : 'hostname'
}

export function pendingValues(type: GuestType, fields: readonly PendingField[]): PendingValue[] {
  return fields.flatMap(({key, value, pending, deleted}) => {
    if (key === 'digest') return []

    const now = readConfigValue(type, key, value)
    const next = readConfigValue(type, key, pending)
    return [{key, ...(now !== undefined && {value: now}), ...(next !== undefined && {pending: next}), deleted}]
  })
}

export function hasPendingChange(value: PendingValue | undefined): boolean {
  return value !== undefined && (value.deleted || value.pending !== undefined)
}

/** Formats a change as one line: `cores: 2 -> 4`. */
function formatDifference({key, before, after}: ConfigDifference): string {
  const short = (value: ConfigValue): string => {
    const [line = '', ...rest] = plainValue(value).split('\n')
    return rest.length > 0 || line.length > 60 ? `${line.slice(0, 60)}…` : line
  }

  if (key === 'env') return 'its variables changed'
  if (before === undefined) return `${key}: ${after === undefined ? '' : short(after)} is new`
  return after === undefined ? `${key} was removed` : `${key}: ${short(before)} -> ${short(after)}`
}

function secretAsArgument(type: GuestType, key: string): Failure {
  return failure('usage', `${key} is a secret and cannot be an argument`, {
    hint:
      type === 'qemu'
        ? prose`Use stdin: ${homelab`proxmox vm cloudinit set NAME --password-stdin`}`
        : 'Set it in the container',
    details: {field: key},
  })
}
