import {spawn} from 'node:child_process'
import {closeSync, existsSync, openSync, readFileSync} from 'node:fs'
import {execPath, kill} from 'node:process'
import {setTimeout as sleep} from 'node:timers/promises'
import {fileURLToPath} from 'node:url'
import {errAsync, okAsync, ResultAsync} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {failAsync, failure, type Failure} from '../../domain/failure.js'
import {homelab, prose, type Advice, type Prose} from '../../domain/text/advice.js'
import type {ActiveFault} from '../faults/fault.js'
import {defaultRelease, findFixture} from '../fixtures/load.js'
import {askControl, type ControlRequest, type ControlSuccess} from './control.js'
import {InstanceFiles, type InstanceOptions, type InstanceRecord} from './instance-files.js'

const DEFAULTS: Omit<InstanceOptions, 'pveVersion'> = {fixture: 'demo', speed: 1, port: 0, offline: []}
const NAME = /^[A-Za-z0-9][\w.-]{0,62}$/
/** Time limit for stopping a simulator, in ms. After that, its process is killed. */
const STOP_MS = 10_000
const POLL_MS = 20
/** Responses to many clients create much garbage. A smaller young generation keeps memory usage low. */
const FRUGAL = ['--max-semi-space-size=4']

/** Options of a simulator to start. Omitted ones keep the values of the last run, or their defaults. */
export type InstanceRequest = {readonly [K in keyof InstanceOptions]?: InstanceOptions[K] | undefined}

/** Status of a simulator. `crashed`: its process ended without being stopped. */
interface InstanceStatus {
  readonly name: string
  readonly state: 'crashed' | 'running' | 'stopped' | 'unknown'
  readonly record?: InstanceRecord
}

/**
 * Starts a named simulator in the background, and returns when it answers. A running one is not changed.
 * @returns `conflict` if it is running with another fixture than the requested one; `unexpected` with the reason if it does not
 * start
 */
export function startInstance(
  stateDir: string,
  name: string,
  request: InstanceRequest,
): ResultAsync<InstanceRecord, Failure> {
  return prepareInstance(stateDir, name, request).andThen((prepared) => {
    if (prepared.kind === 'running') return okAsync(prepared.record)
    return spawnInstance(prepared.files, stateDir, prepared.options)
  })
}

/** Result of `prepareInstance`: a running simulator, or the options to start one. */
type Prepared =
  | {readonly kind: 'ready'; readonly files: InstanceFiles; readonly options: InstanceOptions}
  | {readonly kind: 'running'; readonly record: InstanceRecord}

/**
 * Checks the existing state, and prepares the directory for a start. Fails with `usage` for an invalid name or fixture,
 * and with `conflict` if the request does not match the saved or running simulator.
 */
export function prepareInstance(
  stateDir: string,
  name: string,
  request: InstanceRequest,
): ResultAsync<Prepared, Failure> {
  if (!NAME.test(name)) {
    return failAsync('usage', `invalid simulator name "${name}"`, {
      hint: 'use letters, digits, dot, dash and underscore',
    })
  }

  const checked = checkFixture(request.fixture)
  if (checked) return errAsync(checked)
  return instanceStatus(stateDir, name).andThen(({state, record}): ResultAsync<Prepared, Failure> => {
    const files = new InstanceFiles(stateDir, name)
    if (state === 'running' && record) {
      const refusal = otherThan(record, request)
      return refusal ? errAsync(refusal) : okAsync({kind: 'running', record})
    }

    // Without a record, the simulator has never started completely, so its state is ignored.
    const resume = record !== undefined && files.hasState && (state === 'crashed' || request.fixture === undefined)
    if (resume && isAsked(request.offline)) {
      return failAsync('conflict', `the simulator ${name} resumes from its saved state`, {
        hint: prose`Start it without --offline, and then: ${offlineCommand(name, request.offline)}`,
      })
    }

    const {fixture, speed, port, offline} = {...DEFAULTS, ...(resume && record), ...defined(request)}
    const pveVersion = request.pveVersion ?? (resume ? record.pveVersion : defaultRelease(fixture))
    const options = {fixture, pveVersion, speed, offline, port: request.port ?? (record ? 0 : port)}
    if (resume && request.pveVersion !== undefined && request.pveVersion !== record.pveVersion) {
      return failAsync('conflict', `the state of the simulator ${name} is for Proxmox VE ${record.pveVersion}`, {
        hint: prose`to start with a fresh cluster: ${homelab`simulator stop --name ${name} --purge`}`,
      })
    }

    files.create()
    if (!resume) files.removeState()
    return okAsync({kind: 'ready', files, options: resume ? {...options, fixture: record.fixture} : options})
  })
}

/** Lists requested options that differ from those of a running simulator. */
function otherThan(
  record: InstanceRecord,
  {fixture, offline, pveVersion, speed}: InstanceRequest,
): Failure | undefined {
  const {name} = record
  const refusal = (what: string, hint: Prose): Failure =>
    failure('conflict', `the simulator ${name} is already running, ${what}`, {hint})
  if (fixture !== undefined && fixture !== record.fixture) {
    return refusal(`with fixture ${record.fixture}`, homelab`simulator reset --name ${name} --fixture ${fixture}`)
  }

  const again = (flag: string): Prose =>
    prose`To change that: ${homelab`simulator stop --name ${name}`}, and start it again with ${flag}`
  if (pveVersion !== undefined && pveVersion !== record.pveVersion) {
    return refusal(`as Proxmox VE ${record.pveVersion}`, again(`--pve-version ${pveVersion}`))
  }

  if (speed !== undefined && speed !== record.speed) {
    return refusal(`with speed ${record.speed}`, again(`--speed ${speed}`))
  }

  return isAsked(offline) ? refusal('with its nodes as they are', offlineCommand(name, offline)) : undefined
}

const isAsked = (nodes: readonly string[] | undefined): nodes is readonly string[] => (nodes ?? []).length > 0
const offlineCommand = (name: string, [node = 'NODE']: readonly string[]): Advice =>
  homelab`simulator fault add node-offline --name ${name} --node ${node}`

/** Returns whether a simulator is running, and its address. Never fails. */
export function instanceStatus(stateDir: string, name: string): ResultAsync<InstanceStatus, Failure> {
  const record = new InstanceFiles(stateDir, name).read()
  if (!record) return okAsync({name, state: 'unknown'})
  if (record.pid === undefined) return okAsync({name, state: 'stopped', record})
  return ResultAsync.fromSafePromise(askControl(record.control, {action: 'status'})).map((reply) => {
    const alive = reply === 'silent' || (reply !== 'refused' && reply.ok)
    return {name, state: alive ? 'running' : 'crashed', record}
  })
}

/**
 * Stops a simulator and its process. Its state is kept, unless `purge` is set.
 * Fails with `unexpected` if the process does not end.
 * @returns false if it was not running
 */
export function stopInstance(
  stateDir: string,
  name: string,
  {purge}: {readonly purge: boolean},
): ResultAsync<boolean, Failure> {
  const files = new InstanceFiles(stateDir, name)
  return instanceStatus(stateDir, name).andThen(({state, record}) => {
    const ran = state === 'running'
    const end = async (): Promise<boolean> => {
      if (ran && record?.pid !== undefined) await endProcess(record, record.pid)
      if (purge) files.remove()
      return ran
    }

    return ResultAsync.fromPromise(end(), (error) =>
      failure('unexpected', `cannot stop the simulator ${name}: ${(error as Error).message}`),
    )
  })
}

/**
 * Resets a running simulator to a fixture. Address, certificate and process stay the same. Fails with `usage` for an
 * invalid fixture, and otherwise like `commandInstance`.
 */
export function resetInstance(stateDir: string, name: string, fixture?: string): ResultAsync<InstanceRecord, Failure> {
  const checked = checkFixture(fixture)
  if (checked) return errAsync(checked)
  return commandInstance(stateDir, name, {action: 'reset', ...(fixture !== undefined && {fixture})})
}

/**
 * Sends a command to a running simulator, and returns its updated record. Fails with `not-found` if it is not running,
 * with `timeout` if it does not respond, or with the failure that it reports.
 */
export function commandInstance(
  stateDir: string,
  name: string,
  command: ControlRequest,
): ResultAsync<InstanceRecord, Failure> {
  return askInstance(stateDir, name, command).map((reply) => reply['record'] as InstanceRecord)
}

/**
 * Adds, clears or lists the faults of a running simulator. Fails like `commandInstance`.
 * @returns the affected faults
 */
export function faultsOfInstance(
  stateDir: string,
  name: string,
  command: ControlRequest & {action: 'fault-add' | 'fault-clear' | 'fault-list'},
): ResultAsync<ActiveFault[], Failure> {
  return askInstance(stateDir, name, command).map((reply) => reply['faults'] as ActiveFault[])
}

function askInstance(stateDir: string, name: string, command: ControlRequest): ResultAsync<ControlSuccess, Failure> {
  const record = new InstanceFiles(stateDir, name).read()
  const notRunning = failure('not-found', `no simulator ${name} is running`, {
    hint: homelab`simulator start --name ${name}`,
  })
  if (record?.pid === undefined) return errAsync(notRunning)
  return ResultAsync.fromSafePromise(askControl(record.control, command)).andThen(
    (reply): ResultAsync<ControlSuccess, Failure> => {
      if (reply === 'refused') return errAsync(notRunning)
      if (reply === 'silent') return failAsync('timeout', `the simulator ${name} does not answer`)
      if (reply.ok) return okAsync(reply)

      const hint = prose`See the faults: ${homelab`simulator fault list --name ${name}`}`
      return failAsync(reply.kind ?? 'unexpected', reply.message, command.action === 'fault-clear' ? {hint} : {})
    },
  )
}

/** The secret of the token for the user who has started the simulator; it comes from the fixture. */
export function instanceTokenSecret(record: Pick<InstanceRecord, 'fixture' | 'tokenId'>): string {
  return findFixture(record.fixture).tokens?.find(({tokenid}) => tokenid === record.tokenId)?.secret ?? ''
}

function checkFixture(fixture: string | undefined): Failure | undefined {
  if (fixture === undefined) return undefined

  try {
    findFixture(fixture)
    return undefined
  } catch (error) {
    return failure('usage', (error as Error).message)
  }
}

function spawnInstance(
  files: InstanceFiles,
  stateDir: string,
  options: InstanceOptions,
): ResultAsync<InstanceRecord, Failure> {
  const start = async (): Promise<InstanceRecord> => {
    const log = openSync(files.log, 'a', 0o600)
    const child = spawn(execPath, [...FRUGAL, ...entryArguments()], {
      detached: true,
      windowsHide: true,
      stdio: ['ignore', log, log, 'ipc'],
      cwd: files.directory,
    })
    closeSync(log)
    await new Promise<void>((resolve, reject) => {
      child.once('error', reject)
      child.once('exit', (code, signal) =>
        reject(new Error(`its process ended (${signal ?? code}): ${lastLine(files.log)}`)),
      )
      child.once('message', (reply: {ready: boolean; message?: string}) => {
        if (reply.ready) resolve()
        else reject(new Error(reply.message))
      })
      child.send({stateDir, name: files.name, options})
    }).finally(() => child.removeAllListeners())
    if (child.connected) child.disconnect()

    child.unref()
    const record = files.read()
    if (!record) throw new Error('it left no record of itself')
    return record
  }

  return ResultAsync.fromPromise(start(), (error) =>
    failure('unexpected', `cannot start the simulator ${files.name}: ${(error as Error).message}`, {
      hint: `its log: ${files.log}`,
    }),
  )
}

/**
 * Arguments for Node to run the background process: from the bundle, or from the sources with the same loader as this
 * process.
 */
function entryArguments(): string[] {
  const candidates = ['../simulator/main.js', '../../simulator/main.js', '../main.js', '../main.ts']
  const entry = candidates.map((path) => fileURLToPath(new URL(path, import.meta.url))).find((path) => existsSync(path))
  if (entry === undefined) throw new Error('the simulator is not part of this installation')
  if (!entry.endsWith('.ts')) return [entry]

  return ['--import', new URL('../../../scripts/sources.mjs', import.meta.url).href, entry]
}

function lastLine(file: string): string {
  if (!existsSync(file)) return 'without a word'

  const lines = readFileSync(file, 'utf8').trim().split('\n')
  return lines.find((line) => /Error: /.test(line)) ?? lines.at(-1) ?? ''
}

async function endProcess(record: InstanceRecord, pid: number): Promise<void> {
  const reply = await askControl(record.control, {action: 'stop'})
  if (reply !== 'silent' && (await isGone(pid, STOP_MS))) return

  // the control port was open, but did not reply: the process of the record hangs
  kill(pid, 'SIGKILL')
  if (!(await isGone(pid, STOP_MS))) throw new Error(`process ${pid} is still there`)
}

/** Waits until a process has ended; false if it is still there after the time limit. */
async function isGone(pid: number, timeoutMs: number): Promise<boolean> {
  for (let waited = 0; waited < timeoutMs; waited += POLL_MS) {
    try {
      kill(pid, 0)
    } catch {
      return true
    }

    if (isZombie(pid)) return true

    await sleep(POLL_MS)
  }

  return false
}

function isZombie(pid: number): boolean {
  try {
    return / Z /.test(readFileSync(`/proc/${pid}/stat`, 'utf8').replace(/^.*\)/, ''))
  } catch {
    return false
  }
}
