import {jsonOf} from '../../domain/unknown-value.js'
import {apiFailure, type Answer, success} from '../http/answer.js'
import type {InterferedRequest, Interruption} from '../http/server.js'
import {type Json, PveError} from '../kernel/pve-error.js'
import type {TaskFault, TaskStart} from '../kernel/tasks.js'
import type {World} from '../kernel/world.js'
import {changeSystem} from '../system/disk.js'
import {applyFault, expireTickets, type FaultGround, nodeOf, undoFault, resumePvestatd} from './cluster-faults.js'
import {
  type ActiveFault,
  type FaultKind,
  FaultError,
  type FaultSpec,
  type Occurrences,
  type RequestFault,
  type TaskFaultSpec,
} from './fault.js'
import {pathPattern} from './path-pattern.js'
import {damageBackup, verifyBackups} from './storage-faults.js'

/** Default messages of each status. */
const TEXTS: Readonly<Record<number, string>> = {
  400: 'Parameter verification failed.',
  401: 'permission denied - invalid PVE ticket',
  403: 'Permission check failed',
  413: 'Request Entity Too Large',
  429: 'Too Many Requests',
  500: 'got timeout',
  501: 'not implemented',
  502: 'Bad Gateway',
  503: 'Service Temporarily Unavailable',
  504: 'Gateway Time-out',
  595: 'Connection refused',
  596: 'Connection timed out',
  599: 'Too many redirections',
}

/** Proxmox VE never returns these itself: they come from a reverse proxy in front of it. */
const PROXY_PAGES: ReadonlySet<number> = new Set([413, 429, 502, 503, 504])

const TASK_FAULTS = {
  'task-fail': ['fail', 'got timeout'],
  'task-warn': ['warn', 'got timeout'],
  'worker-fail': ['unstarted', 'got no worker upid - start worker failed'],
} as const

interface Counted<S extends Occurrences> {
  readonly id: string
  readonly spec: S
  readonly matchesPath: (rawPath: string) => boolean
  matched: number
  hits: number
}

/**
 * The active faults. They last until they are cleared, the cluster is reset, or the process ends. Changes to the cluster are
 * stored with its state, so that the next process can undo them.
 */
export class Faults {
  private requests: Counted<RequestFault>[] = []
  private tasks: Counted<TaskFaultSpec>[] = []
  private lastId = 0

  constructor(private readonly ground: FaultGround) {
    ground.world.tasks.fault = (start) => this.taskFault(start)
  }

  /**
   * Adds a fault.
   * @throws FaultError `not-found` for an unknown guest, node or storage; `refused` if the cluster's state does not allow it;
   * `usage` for an invalid value
   */
  async add(spec: FaultSpec): Promise<ActiveFault> {
    const id = `f${this.lastId + 1}`
    const counted = {id, matched: 0, hits: 0}
    switch (spec.kind) {
      case 'fail':
      case 'drop':
      case 'delay':
      case 'truncate':
      case 'answer':
        checkRequestFault(spec)
        this.requests.push({...counted, spec, matchesPath: pathPattern(spec.path ?? '/**')})
        break

      case 'task-fail':
      case 'task-hang':
      case 'task-kill':
      case 'task-warn':
      case 'worker-fail':
        checkOccurrences(spec)
        this.tasks.push({...counted, spec, matchesPath: () => true})
        break

      case 'tickets-expired':
        expireTickets(this.world)
        break

      case 'boot-hang':
      case 'emergency-mode':
      case 'init-missing':
      case 'kernel-panic':
      case 'unit-crash-loop':
      case 'unit-fail':
        if (!this.world.store.of('guests').has(spec.vmid)) {
          throw new FaultError('not-found', `there is no guest ${spec.vmid}`)
        }

        changeSystem(this.world, spec.vmid, {bootFault: spec.kind})
        break

      case 'backup-damage':
        damageBackup(this.world, spec)
        break

      case 'backup-verify':
        verifyBackups(this.world, spec.storage)
        break

      case 'node-online':
        this.forget('node-offline', spec.node)
        if (this.world.node(spec.node).power === 'off') await this.ground.powerOn(spec.node)

        break

      case 'pvestatd-resume':
        this.forget('pvestatd-hang', spec.node)
        resumePvestatd(this.world, spec.node)
        break

      default:
        await applyFault(this.ground, spec)
        this.world.store.of('faults').put(id, {id, spec})
    }

    this.lastId++
    this.world.store.flush()
    return this.list().find((fault) => fault.id === id) ?? {id, spec, state: 'done'}
  }

  /** Lists the faults that are active or were added for later requests and tasks, oldest first. */
  list(): readonly ActiveFault[] {
    const counted = [...this.requests, ...this.tasks].map(({id, spec, matched, hits}): ActiveFault => {
      const state = isSpent(spec, hits) ? 'spent' : 'armed'
      return {id, spec, matched, hits, state}
    })
    const states = [...this.world.store.of('faults').values()].map(({id, spec}): ActiveFault => ({
      id,
      spec,
      state: 'active',
    }))
    return [...counted, ...states].sort((a, b) => Number(a.id.slice(1)) - Number(b.id.slice(1)))
  }

  /**
   * Clears one fault, or all, starting with the latest.
   * @returns the cleared faults
   * @throws FaultError `not-found` for an unknown id
   */
  async clear(id?: string): Promise<readonly ActiveFault[]> {
    const cleared = this.list().filter((fault) => id === undefined || fault.id === id)
    if (id !== undefined && cleared.length === 0) throw new FaultError('not-found', `there is no fault ${id}`)

    const ids = new Set(cleared.map((fault) => fault.id))
    this.requests = this.requests.filter((fault) => !ids.has(fault.id))
    this.tasks = this.tasks.filter((fault) => !ids.has(fault.id))
    for (const record of [...this.world.store.of('faults').values()].reverse()) {
      if (!ids.has(record.id)) continue

      this.world.store.of('faults').delete(record.id)
      await undoFault(this.ground, record.spec)
    }

    this.world.store.flush()
    return cleared
  }

  /** Undoes faults that an earlier process has left behind. */
  async recover(): Promise<void> {
    if (this.world.store.of('faults').size > 0) await this.clear()
  }

  /** Applies faults to a request; undefined if none matches. */
  interrupt(request: InterferedRequest): Interruption | undefined {
    if (this.requests.length === 0) return undefined

    let merged: Interruption | undefined
    for (const fault of this.requests) {
      const {method, node} = fault.spec
      if (method !== undefined && method.toUpperCase() !== request.method) continue
      if (node !== undefined && node !== request.via) continue
      if (!fault.matchesPath(request.path) || !strike(fault)) continue

      merged = {...merged, ...this.interruption(fault.spec)}
    }

    return merged
  }

  private get world(): World {
    return this.ground.world
  }

  private interruption(spec: RequestFault): Interruption {
    switch (spec.kind) {
      case 'drop': {
        return {drop: spec.when ?? 'before'}
      }

      case 'truncate': {
        return {truncate: true}
      }

      case 'answer': {
        return {answer: success({data: JSON.parse(spec.data) as Json}, 'json', new WeakMap())}
      }

      case 'delay': {
        const hold = (): Promise<void> => this.wait(spec.seconds)
        return spec.when === 'after' ? {holdAnswer: hold} : {holdRequest: hold}
      }

      case 'fail': {
        const answer = this.failure(spec)
        return spec.when === 'after' ? {replace: answer} : {answer}
      }
    }
  }

  private failure({status = 500, text = TEXTS[status] ?? 'failed'}: RequestFault & {kind: 'fail'}): Answer {
    // the server in front of the API sends these, without a text in the body
    if (status === 401 || status >= 595) return {status, reason: text, body: ''}
    if (PROXY_PAGES.has(status)) {
      const body = `<html>\r\n<head><title>${status} ${text}</title></head>\r\n<body>\r\n<center><h1>${status} ${text}</h1></center>\r\n<hr><center>nginx</center>\r\n</body>\r\n</html>\r\n`
      return {status, reason: text, contentType: 'text/html', body}
    }

    return apiFailure(new PveError(status, text), 'json', {release: this.world.release, isProtected: false})
  }

  /** Clients measure timeouts in real time, so delays are real, too, unless a test controls the clock. */
  private wait(seconds: number): Promise<void> {
    const {clock} = this.world
    if (clock.mode.kind === 'stepped') return clock.sleep(seconds, {lasting: true})
    return new Promise((resolve) => {
      setTimeout(resolve, seconds * 1000).unref()
    })
  }

  /** Removes faults of a node that no longer have an effect. */
  private forget(kind: FaultKind, node: string): void {
    nodeOf(this.world, node)
    for (const {id, spec} of [...this.world.store.of('faults').values()]) {
      if (spec.kind === kind && 'node' in spec && spec.node === node) this.world.store.of('faults').delete(id)
    }
  }

  private taskFault(start: TaskStart): TaskFault | undefined {
    for (const fault of this.tasks) {
      const {type, vmid, node} = fault.spec
      if (type !== undefined && type !== start.type) continue
      if (vmid !== undefined && String(vmid) !== String(start.id)) continue
      if (node !== undefined && node !== start.node) continue
      if (!strike(fault)) continue
      if (fault.spec.kind === 'task-hang') return {kind: 'hang'}
      if (fault.spec.kind === 'task-kill') return {kind: 'kill'}

      const [kind, said] = TASK_FAULTS[fault.spec.kind]
      return {kind, text: fault.spec.text ?? said}
    }

    return undefined
  }
}

/** Counts a matching request or task. Returns true if the fault affects it. */
function strike(fault: Counted<Occurrences>): boolean {
  const {every = 1, nth = every} = fault.spec
  if (isSpent(fault.spec, fault.hits)) return false

  fault.matched++
  if (fault.matched < nth || (fault.matched - nth) % every !== 0) return false

  fault.hits++
  return true
}

function isSpent({every, times = every === undefined ? 1 : 'always'}: Occurrences, hits: number): boolean {
  return times !== 'always' && hits >= times
}

function checkOccurrences({nth = 1, every = 1, times = 1}: Occurrences): void {
  for (const count of [nth, every]) {
    if (!Number.isInteger(count) || count < 1) {
      throw new FaultError('usage', `which matches to hit is said with whole numbers from 1 on`)
    }
  }

  if (times !== 'always' && (!Number.isInteger(times) || times < 1)) {
    throw new FaultError('usage', 'how many times is a whole number from 1 on, or always')
  }
}

function checkRequestFault(spec: RequestFault): void {
  checkOccurrences(spec)
  if (spec.kind === 'delay' && !(spec.seconds >= 0)) throw new FaultError('usage', 'a delay is so many seconds')
  if (spec.kind === 'answer' && jsonOf(spec.data) === undefined) {
    throw new FaultError('usage', 'the data of an answer is JSON')
  }

  if (spec.kind !== 'fail' || spec.status === undefined) return
  if (!Number.isInteger(spec.status) || spec.status < 400 || spec.status > 599) {
    throw new FaultError('usage', 'the status of a failure is a number from 400 to 599')
  }
}
