import {okAsync} from 'neverthrow'
import {createSandbox, type SinonStubbedInstance} from 'sinon'
import {imageReader} from '../../../src/cli/process/image-reader.js'
import type {Connection} from '../../../src/proxmox/connection.js'
import {JobRepository} from '../../../src/repositories/cluster/jobs.js'
import {TaskRepository} from '../../../src/repositories/node/tasks.js'
import {Pve, type Timing} from '../../../src/repositories/pve.js'
import {Inventory} from '../../../src/services/lookup/inventory.js'
import {FakeClock} from '../time/fake-clock.js'

/** A class of anything; only its instances matter. */
type Type<T> = abstract new (...args: never[]) => T

/**
 * A cluster for service tests. Repositories are sinon stubs and services are real, unless `with` replaces them. By
 * default the cluster is empty, tasks succeed immediately, and waiting takes no time.
 */
export class StubPve extends Pve {
  readonly #replaced = new Map<unknown, object>()
  /** A private sandbox, because sinon's default one would retain the stubs of all tests. */
  readonly #sandbox = createSandbox()

  constructor(clock: Timing = new FakeClock(0)) {
    super({endpoints: {}, isSimulator: () => false, serverTime: () => clock.now()} as Connection, clock, {
      probe: {tcp: async () => ({ok: true, seen: ''}), http: async () => ({ok: true, seen: ''})},
      images: imageReader,
      resolve: async () => [],
      fetchText: () => okAsync(''),
    })
    const cluster = this.stub(Inventory)
    const nothing = {nodes: [], guests: [], storages: []}
    cluster.nextId.callsFake(() => okAsync(101))
    cluster.resources.callsFake(() => okAsync(nothing))
    cluster.current.callsFake(() => cluster.resources())
    cluster.status.callsFake(() => okAsync({members: []}))
    cluster.vmidRange.callsFake(() => okAsync({lower: 100, upper: 200}))
    this.stub(JobRepository).list.callsFake(() => okAsync([]))
    const tasks = this.stub(TaskRepository)
    tasks.status.callsFake(() => okAsync({running: false, exitStatus: 'OK', startedAt: new Date(0)}))
    tasks.log.callsFake(() => okAsync([]))
    tasks.list.callsFake(() => okAsync([]))
  }

  /** Replaces a repository or a service. */
  with<T extends object>(type: Type<T>, replacement: {[K in keyof T]?: unknown}): this {
    this.#replaced.set(type, replacement)
    return this
  }

  /** Returns the stub for a repository or a service. */
  stub<T extends object>(type: Type<T>): SinonStubbedInstance<T> {
    const known = this.#replaced.get(type) ?? this.#sandbox.createStubInstance(type as new () => T)
    this.#replaced.set(type, known)
    return known as SinonStubbedInstance<T>
  }

  override repository<R>(type: new (connection: Connection) => R): R {
    return this.stub(type as Type<object>) as R
  }

  override service<S>(type: new (pve: Pve) => S): S {
    return (this.#replaced.get(type) as S | undefined) ?? super.service(type)
  }
}
