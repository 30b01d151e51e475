import {err, ok, ResultAsync, safeTry, type Result} from 'neverthrow'
import {fail, failure, type Failure} from '../../../../domain/failure.js'
import {awakeTime} from '../../../../domain/time/clock.js'
import {until} from '../../../../domain/time/until.js'
import type {EsxiSession, SoapCall} from './session.js'
import {isFault, localizedFailure, Ref, type XmlNode} from './soap.js'

/** The IDs of built-in API objects, which are the same on every ESXi host. */
const HOST = new Ref('HostSystem', 'ha-host')
export const DATACENTER = new Ref('Datacenter', 'ha-datacenter')
export const VM_FOLDER = new Ref('Folder', 'ha-folder-vm')
export const ROOT_POOL = new Ref('ResourcePool', 'ha-root-pool')

/** Time limit for an ESXi task. Merging the snapshot of a large, busy disk takes hours. */
const TASK_MS = 24 * 3_600_000
const MAX_PAGES = 100
const MAX_FAILED_POLLS = 10

type Manager = 'fileManager' | 'licenseManager' | 'virtualDiskManager'

export interface ObjectProperties {
  readonly ref: Ref
  /** The properties of the ESXi object, keyed by property path. Unset properties are omitted. */
  readonly values: ReadonlyMap<string, XmlNode>
}

/**
 * A client for the vSphere API of one ESXi host. Requests can fail with `unreachable`, with a certificate failure, or
 * with `protocol-error` for an invalid reply. If the API reports an error, `faultFailure` determines the failure kind.
 */
export class Esxi {
  constructor(
    readonly session: EsxiSession,
    readonly signal: AbortSignal | undefined,
  ) {}

  get name(): string {
    return this.session.host.name
  }

  /** Returns an ESXi client whose requests still run after Ctrl-C, for use in cleanup. */
  uninterrupted(): Esxi {
    return new Esxi(this.session, undefined)
  }

  manager(name: Manager): ResultAsync<Ref, Failure> {
    return this.session.authenticated(this.signal, ({content}) => {
      const ref = content.find(name)?.ref
      return new ResultAsync(
        Promise.resolve(
          ref ? ok(ref) : fail('not-supported', `the API of the ESXi host ${this.name} does not provide ${name}`),
        ),
      )
    })
  }

  /**
   * Calls an ESXi API method that changes something on the host, and returns its result. Fails with `outcome-unknown`
   * if the response is lost.
   */
  call(call: SoapCall): ResultAsync<XmlNode | undefined, Failure> {
    const {session, signal} = this
    return session.authenticated(signal, ({cookie}) =>
      session
        .soap(call, cookie, signal)
        .map(({reply}) => reply.find('returnval'))
        .mapErr((failed) =>
          failed.kind === 'unreachable' && failed.details?.isSent === true
            ? failure('outcome-unknown', `${this.name} did not answer the request to ${call.action}`)
            : failed,
        ),
    )
  }

  /**
   * Calls an ESXi API method that starts a task, waits for the task, and returns its result. Fails with `timeout` if
   * the task takes too long. Also returns the failures of `call`. If the task itself fails, `faultFailure` determines
   * the failure kind.
   */
  task(call: SoapCall): ResultAsync<XmlNode | undefined, Failure> {
    return this.call(call)
      .andThen((task) =>
        task
          ? this.awaitTask(task.ref, call.action)
          : fail('protocol-error', 'the ESXi host did not start a task for the request'),
      )
      .andThen((info) =>
        info.textAt('state') === 'success'
          ? ok(info.find('result'))
          : err(localizedFailure(call.action, info.find('error'))),
      )
  }

  /** Waits until an ESXi task has succeeded or failed, and returns its `TaskInfo` object. */
  awaitTask(task: Ref, action: string): ResultAsync<XmlNode, Failure> {
    return this.waitFor(TASK_MS, `${this.name} is still working on the request to ${action}`, () =>
      this.properties(task, ['info']).map((values) => {
        const info = values.get('info')
        return ['error', 'success'].includes(info?.textAt('state') ?? '') ? info : undefined
      }),
    )
  }

  /**
   * Polls an ESXi host by calling `read` until it returns a value. Tolerates short outages of the host. Fails with
   * `timeout` after `limitMs`.
   * @param late the error message for that timeout
   */
  waitFor<T>(limitMs: number, late: string, read: () => ResultAsync<T | undefined, Failure>): ResultAsync<T, Failure> {
    const {clock} = this.session
    let failedPolls = 0
    const poll = async (): Promise<Result<T, Failure> | undefined> => {
      const result = await read()
      failedPolls = result.isOk() ? 0 : failedPolls + 1
      if (result.isOk()) return result.value === undefined ? undefined : ok(result.value)
      return result.error.kind === 'unreachable' && failedPolls < MAX_FAILED_POLLS ? undefined : err(result.error)
    }

    return new ResultAsync(
      until(poll, {
        clock,
        deadline: awakeTime(clock) + limitMs,
        late: (why) => fail<T>(why, why === 'timeout' ? late : why),
        pauseMs: (polls) => Math.min(50 * 2 ** polls, 3000),
        signal: this.signal,
      }),
    )
  }

  /** Reads properties of one object. Fails with `not-found` if it no longer exists. */
  properties(ref: Ref, paths: readonly string[]): ResultAsync<ObjectProperties['values'], Failure> {
    return this.#retrieve(ref.type, paths, {obj: ref}).andThen(([object]) =>
      object === undefined
        ? fail('not-found', `${this.name} has no ${ref.type} with the ID ${ref.id}`)
        : ok(object.values),
    )
  }

  /** Reads properties of all VMs or datastores of the host. */
  list(
    type: 'Datastore' | 'VirtualMachine',
    paths: readonly string[],
  ): ResultAsync<readonly ObjectProperties[], Failure> {
    const selectSet = {$type: 'TraversalSpec', type: HOST.type, path: type === 'Datastore' ? 'datastore' : 'vm'}
    return this.#retrieve(type, paths, {obj: HOST, skip: true, selectSet})
  }

  #retrieve(type: string, paths: readonly string[], objectSet: NonNullable<SoapCall['parameters']>) {
    const {name, session, signal} = this
    const action = `read from ${name}`
    return session.authenticated(signal, ({content, cookie}) =>
      safeTry(async function* () {
        const target = content.find('propertyCollector')?.ref ?? HOST
        const parameters = {specSet: {propSet: {type, pathSet: paths}, objectSet}, options: {}}
        let call: SoapCall = {action, method: 'RetrievePropertiesEx', target, parameters}
        const objects: ObjectProperties[] = []
        for (let page = 0; page < MAX_PAGES; page++) {
          const {reply} = yield* session.soap(call, cookie, signal)
          for (const object of reply.find('returnval')?.all('objects') ?? []) {
            objects.push(yield* decode(object, action))
          }

          const token = reply.textAt('returnval.token')
          if (!token) return ok<readonly ObjectProperties[]>(objects)

          call = {action, method: 'ContinueRetrievePropertiesEx', target, parameters: {token}}
        }

        return fail('protocol-error', `cannot ${action}: the host returned too many pages of results`)
      }),
    )
  }
}

/**
 * Decodes the properties of an ESXi API object. Also checks each property for an expired session or a missing
 * privilege, because ESXi reports these errors inside a successful response.
 */
function decode(object: XmlNode, action: string): Result<ObjectProperties, Failure> {
  const failures = object.all('missingSet').map((missing) => localizedFailure(action, missing.find('fault')))
  const denied = failures.find((failed) => isFault(failed, 'NotAuthenticated') || isFault(failed, 'NoPermission'))
  if (denied !== undefined) return err(denied)

  const values = new Map<string, XmlNode>()
  for (const property of object.all('propSet')) {
    const value = property.find('val')
    if (value !== undefined) values.set(property.textAt('name') ?? '', value)
  }

  return ok({ref: object.find('obj')?.ref ?? new Ref('', ''), values})
}
