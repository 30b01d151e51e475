import {die, type Json} from '../../kernel/pve-error.js'
import type {AgentState, GuestRecord, ProcessRecord} from '../../kernel/state.js'
import type {World} from '../../kernel/world.js'
import {changeSystem, systemOf} from '../../system/disk.js'
import {runNamedScript} from '../../system/named-scripts.js'
import {isAgentEnabled} from '../status.js'
import {loadVm} from '../vm.js'
import {agentAnswers, refusalOf} from './commands.js'
import {defaultAnswer} from './default-answers.js'
import {fileContent, runProgram} from './guest-programs.js'

/** Seconds until an agent that does not respond counts as not running. */
const PING_SECONDS = 3
/** Seconds until a request that the agent has accepted fails. */
const ANSWER_SECONDS = 5
const MAX_READ_BYTES = 16 * 1024 * 1024
/** Seconds from the start of a VM until its agent responds. */
const BOOT_SECONDS = 12

type Answers = Readonly<Record<string, Json>>
type Outcome = {[key: string]: Json}

/**
 * The VM, when an agent answers in it.
 * @throws PveError 500 `No QEMU guest agent configured`, `VM 100 is not running`, `QEMU guest agent is not running`
 */
async function requireAgent(world: World, node: string, vmid: number): Promise<{guest: GuestRecord; answers: Answers}> {
  const guest = loadVm(world, node, vmid)
  if (!isAgentEnabled(guest)) die('No QEMU guest agent configured')
  if (!guest.run) die(`VM ${vmid} is not running`)

  const {agent, cloudInit, isBootStuck, paused} = guest.run
  const bootSeconds = typeof cloudInit?.agentSeconds === 'number' ? cloudInit.agentSeconds : BOOT_SECONDS
  const isBooting = agent?.bootedAt !== undefined && world.secondsLeft(agent.bootedAt, bootSeconds) > 0
  const isHung = [...world.store.of('faults').values()].some(
    ({spec}) => spec.kind === 'agent-hang' && spec.vmid === vmid,
  )
  const answers = paused || isHung || agent?.stuck || isBooting || isBootStuck ? undefined : agentAnswers(guest)
  if (!answers) {
    await world.clock.sleep(PING_SECONDS, {wait: 'patience'})
    die('QEMU guest agent is not running')
  }

  return {guest, answers: answers as Answers}
}

/**
 * Runs a command without parameters. The reply comes from the fixture, or is that of an idle Debian system. Errors of the agent
 * are returned like replies.
 */
export async function runCommand(world: World, node: string, vmid: number, command: string): Promise<Json> {
  const {guest, answers} = await requireAgent(world, node, vmid)
  const refusal = refusalOf(world, guest, command)
  if (refusal) return {result: {error: refusal}}

  const programmed = answers[command]
  if (programmed !== undefined) return {result: programmed}
  if (command === 'fsfreeze-freeze' || command === 'fsfreeze-thaw') {
    changeAgent(world, guest, (state) => ({...state, frozen: command === 'fsfreeze-freeze'}))
  }

  if (command === 'shutdown') {
    const seconds = guest.behaviour?.shutdownSeconds ?? 1
    world.clock.after(seconds, () => {
      const now = world.store.of('guests').get(vmid)
      if (now?.run && now.run.pid === guest.run?.pid) world.store.of('guests').update(vmid, {run: undefined})
    })
  }

  return {result: defaultAnswer(world, guest, command)}
}

/** Perl stores bytes as characters, and fails for characters above 0xFF. */
function bytesOf(text: string): Buffer {
  if (/[^\0-\u00FF]/.test(text)) {
    die('Wide character in subroutine entry at /usr/share/perl5/PVE/QemuServer/Agent.pm line 1.')
  }

  return Buffer.from(text, 'latin1')
}

/**
 * Simulates an error of Proxmox VE: it counts the characters of a request, but sends bytes. So the request is cut off by as many
 * bytes as non-ASCII characters add. Without its closing brace, the agent waits for the rest, and ignores all other requests
 * until it is restarted.
 */
async function passWords(world: World, guest: GuestRecord, command: string, words: readonly string[]): Promise<void> {
  const text = words.join('')
  if (Buffer.byteLength(text) - text.length < 2) return

  changeAgent(world, guest, (state) => ({...state, stuck: true}))
  await world.clock.sleep(ANSWER_SECONDS, {wait: 'patience'})
  die(`VM ${guest.vmid} qga command '${command}' failed - got timeout`)
}

/** @throws PveError 500 `Agent error: …` for the first of the agent's commands that it refuses */
function checkRefusal(world: World, guest: GuestRecord, ...commands: readonly string[]): void {
  for (const command of commands) {
    const refusal = refusalOf(world, guest, command)
    if (refusal) agentError(refusal.desc)
  }
}

/**
 * Starts a program in the guest; `exec-status` returns its result. The output comes from the fixture (`exec`), by command line,
 * unless real programs are used.
 */
export async function execute(
  world: World,
  node: string,
  vmid: number,
  command: readonly string[],
  input: string | undefined,
): Promise<Json> {
  const {guest, answers} = await requireAgent(world, node, vmid)
  const stdin = input === undefined ? undefined : bytesOf(input)
  if (command.length === 0 && stdin === undefined) die('command or input-data (or both) required')

  await passWords(world, guest, 'guest-exec', command)
  checkRefusal(world, guest, 'exec')
  const pid = guest.run?.agent?.nextPid ?? 1000 + (vmid % 1000)
  const set = (outcome: ProcessRecord): void =>
    changeAgent(world, guest, (state) => ({
      ...state,
      nextPid: Math.max(state.nextPid ?? 0, pid + 1),
      processes: {...state.processes, [pid]: outcome},
    }))
  if (world.guestSystem) {
    const started = await world.guestSystem.start(vmid, command, stdin)
    if ('error' in started) return agentError(started.error)

    set({running: true})
    void started.ended.then(({stdout, stderr, ...end}) =>
      set({outcome: {...end, ...kept('out', stdout), ...kept('err', stderr)}}),
    )
    return {pid}
  }

  const programs = (answers['exec'] ?? {}) as Answers
  const found = programs[command.join(' ')] ?? programs[command[0] ?? ''] ?? programs['*']
  const scripted = found === undefined ? runNamedScript(world, vmid, command) : undefined
  const answered = scripted && {exitcode: scripted.exitCode, 'out-data': scripted.stdout, 'err-data': scripted.stderr}
  const programmed = (found ?? answered ?? runProgram(world, guest, command, input)) as Outcome
  const {seconds, error, ...outcome} = programmed
  if (error !== undefined) return agentError(String(error))

  set({
    outcome: {...(outcome['signal'] === undefined && {exitcode: 0}), ...outcome},
    ...(seconds !== undefined && {endsAt: world.clock.nowMs() + (Number(seconds) * 1000) / world.clock.pace}),
  })
  return {pid}
}

/** The part of an output that the agent keeps: the first 16 MiB. */
function kept(name: 'err' | 'out', bytes: Buffer): Outcome {
  if (bytes.length === 0) return {}
  return {
    [`${name}-data`]: bytes.toString('latin1', 0, MAX_READ_BYTES),
    ...(bytes.length > MAX_READ_BYTES && {[`${name}-truncated`]: true}),
  }
}

/**
 * State of a program. The result can be read only once.
 * @throws PveError 500 for an unknown process id
 */
export async function executionStatus(world: World, node: string, vmid: number, pid: number): Promise<Json> {
  const {guest} = await requireAgent(world, node, vmid)
  checkRefusal(world, guest, 'exec-status')
  const process = guest.run?.agent?.processes?.[pid]
  if (process === undefined) return agentError("Invalid parameter 'pid'")
  if (process.outcome === undefined || (process.endsAt ?? 0) > world.clock.nowMs()) return {exited: 0}

  changeAgent(world, guest, ({processes, ...state}) => ({
    ...state,
    processes: Object.fromEntries(Object.entries(processes ?? {}).filter(([other]) => other !== String(pid))),
  }))
  const {'out-data': out, 'err-data': err, ...end} = process.outcome
  return {exited: 1, ...end, ...captured('out', out, end), ...captured('err', err, end)}
}

/** The output of a program, and whether it is complete; empty if there is none. */
function captured(name: 'err' | 'out', data: Json | undefined, end: Outcome): Outcome {
  const isCut = `${name}-truncated`
  return data === undefined || data === '' ? {} : {[`${name}-data`]: data, [isCut]: end[isCut] ? 1 : 0}
}

function agentError(text: string): never {
  return die(`Agent error: ${text}`)
}

/** Reads a file that was written with the agent, or that the fixture contains (`files`). */
export async function readFile(
  world: World,
  node: string,
  vmid: number,
  {
    file,
    offset = 0,
    count,
    decode = true,
  }: {
    readonly file: string
    readonly offset?: number | undefined
    readonly count?: number | undefined
    readonly decode?: boolean | undefined
  },
): Promise<Json> {
  const {guest, answers} = await requireAgent(world, node, vmid)
  await passWords(world, guest, 'guest-file-open', [file])
  checkRefusal(world, guest, 'file-open', 'file-read')
  const content = await contentOf(world, guest, answers, file)
  if (typeof content === 'string') return agentError(`failed to open file '${file}' (mode: 'r'): ${content}`)

  const bytes = content.subarray(offset)
  const read = bytes.subarray(0, Math.min(count ?? MAX_READ_BYTES, MAX_READ_BYTES))
  return {
    content: read.toString(decode ? 'latin1' : 'base64'),
    'bytes-read': read.length,
    ...(read.length < bytes.length && {truncated: 1}),
  }
}

/** The content of a file, or an error message. */
async function contentOf(world: World, guest: GuestRecord, answers: Answers, file: string): Promise<Buffer | string> {
  if (world.guestSystem) return world.guestSystem.readFile(guest.vmid, file)

  const given = ((answers['files'] ?? {}) as Answers)[file]
  const content = fileContent(world, guest, file) ?? (given === undefined ? undefined : String(given))
  return content === undefined ? 'No such file or directory' : Buffer.from(content, 'latin1')
}

/** Writes a file to the VM's disk, so that it is part of snapshots, clones and backups. */
export async function writeFile(
  world: World,
  node: string,
  vmid: number,
  {file, content, encode}: {readonly file: string; readonly content: string; readonly encode: boolean},
): Promise<null> {
  const {guest} = await requireAgent(world, node, vmid)
  const bytes = encode ? bytesOf(content) : Buffer.from(content, 'base64')
  await passWords(world, guest, 'guest-file-open', [file])
  checkRefusal(world, guest, 'file-open', 'file-write')
  if (world.guestSystem) {
    const error = await world.guestSystem.writeFile(vmid, file, bytes)
    if (error !== undefined) agentError(`failed to open file '${file}' (mode: 'wb'): ${error}`)
    return null
  }

  changeSystem(world, vmid, {files: {...systemOf(world, vmid).files, [file]: bytes.toString('latin1')}})
  return null
}

/** `POST …/agent/set-user-password` */
export async function setPassword(world: World, node: string, vmid: number): Promise<Json> {
  const {guest} = await requireAgent(world, node, vmid)
  checkRefusal(world, guest, 'set-user-password')
  return {result: {}}
}

function changeAgent(world: World, guest: GuestRecord, change: (state: AgentState) => AgentState): void {
  const now = world.store.of('guests').get(guest.vmid)
  if (now?.run) world.store.of('guests').update(guest.vmid, {run: {...now.run, agent: change(now.run.agent ?? {})}})
}
