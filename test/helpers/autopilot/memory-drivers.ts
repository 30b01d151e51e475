import {err, ok, okAsync, ResultAsync, type Result} from 'neverthrow'
import type {Destination, Listed, Upload} from '../../../src/autopilot/core/drivers/destination.js'
import type {Payload} from '../../../src/autopilot/core/drivers/payload.js'
import type {RestoreResult, RestorePlan, RestoreRequest} from '../../../src/autopilot/core/drivers/restorer.js'
import type {Captured, CaptureContext, Drivers, Source} from '../../../src/autopilot/core/drivers/source.js'
import type {Component} from '../../../src/autopilot/core/settings/component.js'
import type {Damage, FileEntry, Label, ReadResult, Receipt} from '../../../src/autopilot/core/state/catalog-records.js'
import {defined} from '../../../src/domain/defined.js'
import {fail, failure, type Failure, type FailureKind} from '../../../src/domain/failure.js'

/** The data of a service. Like a guest, a service without `files` has only a size. */
export interface Contents {
  readonly sizeBytes: number
  readonly files?: readonly FileEntry[]
  /** Tells two states of the same size apart. */
  readonly revision?: number | undefined
}

interface MemoryPayload extends Payload {
  read(): Result<Contents, Failure>
}

export function readPayload(payload: Payload): Result<Contents, Failure> {
  return (payload as MemoryPayload).read()
}

/** A replica that tests may change behind the autopilot's back. */
export type StoredReplica = {-readonly [Key in keyof Listed]: Listed[Key]} & {
  readonly service: string
  readonly contents: Contents
  /** Damage that only a read finds. */
  isCorrupt?: boolean
}

type Operation = 'delete' | 'diff' | 'get' | 'list' | 'verify' | 'write'

/** One destination for all services, in memory. */
export class MemoryStorage {
  replicas: StoredReplica[] = []
  /** The operations that fail, and how. */
  failures: Partial<Record<Operation, FailureKind>> = {}
  isOffline = false
  /** Like a Proxmox storage, it has its own retention and a flag that protects a backup. */
  isProxmox = false
  /** Like a restic repository, it deletes the replicas of several services at once. */
  isPooled = false
  /** The number of replicas in each request to delete. */
  readonly deletions: number[] = []
  /** How many replicas fit. */
  capacity = Infinity
  traits: Pick<Destination, 'folder' | 'isPooled'> = {}
  medium = 'first disk'
  device: number | undefined
  /** The IDs of the replicas that were verified, in order. */
  readonly reads: string[] = []
  onStore: (replica: StoredReplica) => void = () => {}
  onDelete: (replica: StoredReplica) => void = () => {}
  readonly #interludes = new Map<Operation, () => Promise<unknown>>()

  constructor(readonly name: string) {}

  /** Returns the replicas of a service, oldest first. */
  of(service: string): StoredReplica[] {
    return this.replicas.filter((replica) => replica.service === service)
  }

  runs(service: string): string[] {
    return this.of(service).map(({receipt}) => receipt.run)
  }

  /** Adds a replica that the autopilot has not stored. */
  plant(
    service: string,
    receipt: Partial<Receipt> & Pick<Receipt, 'time'>,
    listed: Partial<Listed> = {},
  ): StoredReplica {
    const {id = `planted-${this.replicas.length}`, sizeBytes = 1} = receipt
    const replica = {
      service,
      contents: {sizeBytes},
      isAuthentic: true,
      ...listed,
      receipt: {id, run: id, sizeBytes, ...receipt},
    }
    this.replicas.push(replica)
    return replica
  }

  remove(...replicas: readonly StoredReplica[]): void {
    this.replicas = this.replicas.filter((replica) => !replicas.includes(replica))
  }

  /** Runs `interlude` once, after the next such operation has taken effect and before its caller gets the result. */
  during(operation: Operation, interlude: () => Promise<unknown>): void {
    this.#interludes.set(operation, interlude)
  }

  destination(service: string): Destination {
    const find = ({id}: Receipt) => this.of(service).find(({receipt}) => receipt.id === id)
    const damageOf = (receipt: Receipt): Damage | undefined => {
      const replica = find(receipt)
      if (replica === undefined) return {message: `${receipt.id} is gone`}
      return replica.isCorrupt ? {message: `${receipt.id} has a wrong checksum`} : replica.damage
    }

    const read = (receipt: Receipt, onDamage?: (damage: Damage) => void): Result<Contents, Failure> => {
      const damage = damageOf(receipt)
      if (damage === undefined) return ok(find(receipt)!.contents)

      onDamage?.(damage)
      return fail('check-failed', damage.message)
    }

    const setProtected: Destination['setProtected'] = (receipt, isProtected) => {
      if (isProtected) find(receipt)!.isProtected = true
      else delete find(receipt)!.isProtected
      return okAsync()
    }

    return {
      accepts: ['stream'],
      distance: () => 0,
      ...this.traits,
      describe: () => okAsync(`${this.name}/${service}`),
      list: () =>
        this.#perform('list', () =>
          ok({
            address: this.name,
            medium: this.medium,
            ...(this.device !== undefined && {device: this.device}),
            replicas: this.of(service).map((replica) => ({...replica})),
            ...(this.isProxmox && {prunesItself: true as const}),
          }),
        ),
      begin: (label, {replaces}) =>
        this.#perform('write', () => ok(this.#upload(service, label, replaces && find(replaces)))),
      get: (receipt, onDamage) => this.#perform('get', () => ok<MemoryPayload>({read: () => read(receipt, onDamage)})),
      files: (receipt) => this.#perform('get', () => read(receipt)).map(({files = []}) => files),
      verify: (receipt) =>
        this.#perform<ReadResult>('verify', () => {
          this.reads.push(receipt.id)
          const damage = damageOf(receipt)
          if (damage !== undefined) return ok({kind: 'damaged', ...damage} as const)

          const {fingerprint, receipt: stored} = find(receipt)!
          return ok({kind: 'read', sizeBytes: stored.sizeBytes, checksum: stored.checksum, fingerprint} as const)
        }),
      delete: (receipts) =>
        this.#perform('delete', () => {
          const candidates = this.isPooled ? this.replicas : this.of(service)
          const replicas = candidates.filter(({receipt}) => receipts.some(({id}) => id === receipt.id))
          this.deletions.push(replicas.length)
          if (replicas.some(({isProtected}) => isProtected)) return fail('refused', 'the backup is protected')

          this.remove(...replicas)
          for (const replica of replicas) this.onDelete(replica)
          return ok()
        }),
      ...(this.isProxmox && {setProtected}),
      ...(this.isPooled && {isPooled: true as const}),
    }
  }

  #upload(service: string, label: Label, replaced: StoredReplica | undefined): Upload {
    let contents: Contents
    return {
      write: (payload) =>
        this.#perform('write', () =>
          this.replicas.length < this.capacity ? readPayload(payload) : fail('no-capacity', `${this.name} is full`),
        ).map((written) => {
          contents = written
          const files = written.files && (() => okAsync(written.files!))
          const modifiedSince = () => this.#perform('diff', () => ok(new Set<string>()))
          return {sizeBytes: written.sizeBytes, warnings: [], modifiedSince, ...defined({files})}
        }),
      commit: (summary) => {
        const id = `${service}-${label.run}`
        const receipt = {...label, ...summary, id, sizeBytes: contents.sizeBytes, checksum: `checksum of ${id}`}
        const replica = {service, contents, receipt, isAuthentic: true, fingerprint: 'as written'}
        if (replaced !== undefined) this.remove(replaced)

        this.replicas.push(replica)
        this.onStore(replica)
        return okAsync({...replica})
      },
      close: async () => {},
    }
  }

  #perform<T>(operation: Operation, work: () => Result<T, Failure>): ResultAsync<T, Failure> {
    const kind = this.failures[operation]
    const failed = this.isOffline
      ? failure('unreachable', `${this.name} is offline`)
      : kind && failure(kind, `cannot ${operation}`)
    const result = failed === undefined ? work() : err(failed)
    const interlude = this.#interludes.get(operation)
    this.#interludes.delete(operation)
    return new ResultAsync(Promise.resolve(interlude?.()).then(() => result))
  }
}

/** A service whose data is in memory. */
export class MemorySource implements Source {
  warnings: string[] = []
  readonly capabilities = {toFolder: false, asNewGuest: false, hasFiles: false}
  contents: Contents = {sizeBytes: 100 * 2 ** 20}
  components: readonly Component[] = []
  /** Why the data cannot be read. */
  failure: Failure | undefined
  cleanupFailure: Failure | undefined

  check(): ResultAsync<void, Failure> {
    return okAsync().andThen(() => (this.failure === undefined ? ok() : err(this.failure)))
  }

  capture<T>(
    _context: CaptureContext,
    use: (payload: Payload) => ResultAsync<T, Failure>,
  ): ResultAsync<Captured<T>, Failure> {
    const {cleanupFailure, components} = this
    const payload: MemoryPayload = {read: () => ok(this.contents)}
    return this.check()
      .andThen(() => use(payload))
      .map((value) => ({value, components, warnings: this.warnings, ...defined({cleanupFailure})}))
  }

  planRestore(): ResultAsync<RestorePlan, Failure> {
    return okAsync({preview: {}, text: '', warnings: []})
  }

  restore(request: RestoreRequest): ResultAsync<RestoreResult, Failure> {
    return request
      .open()
      .andThen(readPayload)
      .map((contents) => {
        this.contents = contents
        return {summary: request.backup.id}
      })
  }
}

/**
 * Returns the `drivers` of an installation.
 * @param storageOf gets the name of a destination, which is `PRIMARY` for the primary one
 */
export function memoryDrivers(
  storageOf: (destination: string) => MemoryStorage,
  sourceOf: (service: string) => Source = () => new MemorySource(),
): new () => Drivers {
  return class implements Drivers {
    source: Drivers['source'] = ({name}) => sourceOf(name)
    destination: Drivers['destination'] = ({destination, service}) =>
      okAsync(storageOf(destination.name).destination(service.name))
  }
}
