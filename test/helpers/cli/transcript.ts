import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {PassThrough, Readable} from 'node:stream'
import {splitCommand} from '../../../src/domain/text/split-command.js'
import type {FaultSpec} from '../../../src/simulator/faults/fault.js'
import {fakeSsh} from '../network/fake-ssh.js'
import {ImageServer} from '../network/image-server.js'
import type {TestCluster} from '../proxmox/cluster.js'
import {runCommand, type RunOptions, type RunOutcome} from './run-command.js'

/** A sequence of commands that run on a fresh cluster, with their results. */
export interface Scene {
  readonly title: string
  readonly text: string
}

/**
 * `# title`, then `$ command` and below it what it changes and prints; a blank line ends a scene. A command can end with `<<< stdin`, with `> file`, or with
 * `>>> answer | answer`: then it runs at a terminal (`↓` selects the next choice, `⎋` is Escape, `…` is none within a minute). IMAGES is the address of a web server with images, CLUSTER that of the cluster with the fingerprint PIN and a token's SECRET, which only
 * commands on contexts have to know, FOLDER that of the configuration, TASK and BACKUP are those that were printed last. `@ name text` writes a file, `! {…}` lets something go wrong (see the faults of the simulator), `! other image` changes the image, `! ssh` lets commands start a stand-in for ssh instead of asking the simulator. `? command` tells what a command changes and how it ends when one of its
 * requests is refused, or the answer to a change is lost: each in turn.
 */
export function readScenes(text: string): readonly Scene[] {
  return text
    .trim()
    .split(/\n{2,}(?=# )/)
    .map((part) => {
      const [title = '', ...lines] = part.split('\n')
      return {title: title.replace(/^# /, ''), text: lines.join('\n')}
    })
}

/** Noon on a Wednesday, so that no nightly job becomes due. */
const START = Date.UTC(2027, 0, 6, 12)

/** Resets a cluster, and sets its clock to a fixed time. */
export async function setStage({simulator}: TestCluster): Promise<void> {
  await simulator.advance((START - simulator.world.clock.nowMs()) / 1000)
  await simulator.reset()
}

export interface Performance extends RunOutcome {
  /** The requests that are no GET. */
  readonly changes: readonly string[]
}

/** Runs a command of a scene, once or more often; the scene goes on with what it returns. */
export type Perform = (argv: readonly string[], run: () => Promise<Performance>) => Promise<RunOutcome>

/** Runs the commands of a scene, and returns the new transcript. */
export async function playScene(
  cluster: TestCluster,
  {text}: Scene,
  perform: Perform = (_argv, run) => run(),
): Promise<string> {
  const lines: string[] = []
  const web = await ImageServer.start()
  const folder = web.configuration
  const ssh = fakeSsh()
  // `autopilot init` only checks whether restic exists, and its output must not depend on this machine.
  fs.writeFileSync(path.join(ssh.env.PATH.split(path.delimiter)[0]!, 'restic'), '#!/bin/sh\nexit 1\n', {mode: 0o755})
  let called = 0
  /** Uses the cluster's clock, so that results do not depend on the time of day. Commands start a minute apart. */
  const clock = {nowMs: cluster.simulator.world.clock.nowMs()}
  const env = {PATH: ssh.env.PATH, CLI_WIDTH: '1000', EDITOR: "sed -i 's/^cores:.*/cores: 3/'"}
  const options: RunOptions = {
    configDir: folder.path,
    cwd: folder.path,
    env,
    runtime: timeOf(cluster, clock),
  }
  const {fingerprint, tokenSecret, url} = cluster.simulator
  const names: Record<string, string> = {
    IMAGES: web.base,
    CLUSTER: url,
    PIN: fingerprint,
    SECRET: tokenSecret,
    FOLDER: folder.path,
  }
  const named = (text: string): string =>
    text.replaceAll(/\b(IMAGES|CLUSTER|PIN|SECRET|FOLDER|TASK|BACKUP)\b/g, (name) => names[name] ?? name)
  const {router} = cluster.simulator
  const handle = router.handle.bind(router)
  router.handle = (world, request, found) => {
    const {method, path, params} = request
    if (method !== 'GET') lines.push(steady(`${method} ${path} ${JSON.stringify(params)}`))
    return handle(world, request, found)
  }

  const type = (line: string): Promise<RunOutcome> => {
    const [, typed = '', stdin, answers] = COMMAND.exec(named(line))!
    const more = {...options, ...(stdin !== undefined && {stdin})}
    const argv = splitCommand(typed)!.slice(2)
    return answers === undefined
      ? typeInto(cluster, argv, more)
      : answer(
          cluster,
          argv,
          more,
          answers.split('|').map((input) => input.trim()),
        )
  }

  const typed: string[] = []
  try {
    for (const line of text.split('\n')) {
      if (line.startsWith('? ')) {
        const before = [...lines]
        const ends = await endsWithout(
          cluster,
          () => type(line),
          async () => {
            await cluster.simulator.reset()
            for (const input of typed) await type(input)
          },
        )
        lines.splice(0, Infinity, ...before, line, ...ends)
      } else if (line.startsWith('@ ')) {
        lines.push(line)
        const [name = '', ...words] = line.slice(2).split(' ')
        folder.write(name, named(words.join(' ')).replaceAll('\\n', '\n'))
      } else if (line === '! ssh') {
        lines.push(line)
        Object.assign(env, ssh.env)
      } else if (line === '! other image') {
        lines.push(line)
        web.image = Buffer.alloc(6000, 8)
      } else if (line.startsWith('! {')) {
        lines.push(line)
        await cluster.simulator.faults.add(JSON.parse(line.slice(2)) as FaultSpec)
      } else if (line.startsWith('$ homelab ')) {
        lines.push(line)
        await cluster.simulator.advance(60)
        clock.nowMs += 60_000
        typed.push(line)
        const [, command = '', , , file] = COMMAND.exec(line)!
        const outcome = await perform(splitCommand(command)!.slice(2), async () => {
          const before = lines.length
          const outcome = await type(line)
          return {...outcome, changes: lines.slice(before)}
        })
        names['TASK'] = outcome.stdout.match(/UPID:[^\s"]+:/g)?.at(-1) ?? names['TASK']!
        names['BACKUP'] = outcome.stdout.match(/\w+:backup\/vzdump[^\s"]+/g)?.at(-1) ?? names['BACKUP']!
        if (file !== undefined) folder.write(file, outcome.stdout)

        const calls = ssh.calls()
        lines.push(...calls.slice(called).map((words) => steady(`ssh ${words.join(' ')}`)), ...shown(outcome))
        called = calls.length
      }
    }
  } finally {
    router.handle = handle
    web.close()
    ssh.remove()
  }

  return lines.join('\n')
}

const COMMAND = /^(.*?)(?: <<< (.*)| >>> ?(.*)| > (\S+))?$/
const REFUSED = {status: 403, reason: 'Permission check failed', contentType: '', body: ''}

/** @param again resets the cluster to its previous state */
async function endsWithout(
  cluster: TestCluster,
  run: () => Promise<RunOutcome>,
  again: () => Promise<void>,
): Promise<string[]> {
  const attempt = async (interrupted?: string) => {
    const sent = new Set<string>()
    const changes: string[] = []
    cluster.intercept = ({method, path}) => {
      const request = steady(`${method} ${decodeURIComponent(path)}`).replace(/(?<=\/nodes\/)[^/]+/, '*')
      // A request counts as distinct before and after each change.
      const key = `${changes.length} ${request}`
      sent.add(key)
      if (key === interrupted) return {answer: REFUSED}
      if (method === 'GET') return undefined

      sent.add(`${key}${LOST}`)
      changes.push(request)
      return `${key}${LOST}` === interrupted ? {drop: 'after'} : undefined
    }

    const {exitCode} = await run()
    cluster.intercept = undefined
    if (changes.length > 0) await again()
    return {sent, end: [`exit ${exitCode}`, ...changes].join(', ')}
  }

  const ends = new Map<string, string[]>()
  for (const request of [...(await attempt()).sent].toSorted()) {
    const {end} = await attempt(request)
    ends.set(end, [...(ends.get(end) ?? []), request.replace(/^\d+ /, '')])
  }

  return [...ends].map(([end, requests]) => `${end}: without ${requests.join(', ')}`)
}

const PAUSE_MS = 10
const LOST = ' (its answer)'

/** A clock that only advances during pauses, so that machine load has no effect. Waiting takes no real time. */
function timeOf({simulator}: TestCluster, clock: {nowMs: number}): NonNullable<RunOptions['runtime']> {
  return {
    now: () => clock.nowMs,
    random: () => 0.5,
    async sleep(milliseconds) {
      clock.nowMs += Math.min(milliseconds, PAUSE_MS)
      await simulator.advance(milliseconds / 1000)
      await new Promise(setImmediate)
    },
  }
}

/** Commands on contexts have no cluster but these. */
const run = (cluster: TestCluster, argv: readonly string[], options: RunOptions): PromiseLike<RunOutcome> =>
  /^(proxmox|autopilot|doctor|top)$/.test(argv[0]!) && !argv.includes('--context')
    ? cluster.run(argv, options)
    : runCommand(argv, options)

/** Uses JSON unless the command chooses a format, because human-readable output changes too often. */
async function typeInto(cluster: TestCluster, argv: readonly string[], options: RunOptions): Promise<RunOutcome> {
  const end = argv.includes('--') ? argv.indexOf('--') : argv.length
  return run(cluster, argv.includes('-o') ? argv : argv.toSpliced(end, 0, '--json'), options)
}

/** At a terminal, where each question gets the next answer. */
export async function answer(
  cluster: TestCluster,
  argv: readonly string[],
  options: RunOptions,
  answers: string[],
): Promise<RunOutcome> {
  const keyboard = new PassThrough()
  const resume = keyboard.resume.bind(keyboard)
  const {setTimeout} = globalThis
  const minutes: (() => void)[] = []
  globalThis.setTimeout = Object.assign(
    (callback: (...values: unknown[]) => void, ms?: number, ...values: unknown[]) => {
      if (ms === 60_000) minutes.push(callback)
      return setTimeout(callback, ms, ...values)
    },
    setTimeout,
  )
  let isDue = false
  keyboard.resume = () => {
    // The first question asks for its answer twice.
    if (!isDue) {
      setImmediate(() => {
        isDue = false
        const next = answers.shift() ?? STOP
        if (next === '…') minutes.at(-1)?.()
        else keyboard.write(keysOf(next))
      })
    }

    isDue = true
    return resume()
  }

  const stdin = Object.getOwnPropertyDescriptor(process, 'stdin')!
  Object.defineProperty(process, 'stdin', {...stdin, get: () => keyboard})
  try {
    const runtime = {...options.runtime, stdin: Object.assign(Readable.from([]), {isTTY: true})}
    // Nothing wraps at this width. Line breaks would depend on the length of masked values, such as temporary paths.
    return await run(cluster, argv, {...options, runtime, terminalWidth: 1000})
  } finally {
    globalThis.setTimeout = setTimeout
    Object.defineProperty(process, 'stdin', stdin)
  }
}

/** Ctrl+C, sent in response to an unexpected prompt. */
const STOP = '\u0003'

const keysOf = (answer: string): string =>
  answer === STOP ? STOP : answer === '⎋' ? '\u001B' : `${answer.replaceAll('↓', '\u001B[B')}\r`

/** Matches transient output: progress, unanswered prompts and machine-specific lines. */
const PASSING = /^([\u2800-\u28FF] |\? |ctrl\+t )|no response from the server|server is responding|the server clock/

/** A line below the spinner, which appears only if a transfer takes a second. It ends where the next frame or message begins. */
const TRANSFER = /\n {2}\S+ {2,}(?:backing up|copying|restoring|verifying|pruning)\b.*?(?=[\u2800-\u28FF✔]|error: |$)/gm

/** An error on stderr, with its task, log and hint. Transcripts omit it if the JSON output has the same error. */
const ERROR = /^error: .*\n(?:(?:task: |hint: | {2}).*\n)*/gm

/** Lines of stderr begin with `|`; of a question only the answered one is left. */
function shown({exitCode, stderr, stdout}: RunOutcome): string[] {
  // Times are masked below, so their form is checked here.
  if (/T\d\d:\d\d:\d\d\.\d+Z"/.test(stdout)) throw new Error(`a time has fractions of a second: ${stdout}`)

  const printed = steady(isJson(stdout) ? compact(JSON.parse(stdout)) : stdout.trim())
  const repeatsErrors = isJson(stdout) && stdout.includes('"error":')
  const remarks = steady(repeatsErrors ? stderr.replaceAll(ERROR, '') : stderr)
    .replaceAll(/\? [^]*?esc back/g, '')
    .replaceAll(TRANSFER, '')
    .split('\n')
    // An answered question or an error replaces the progress that was shown on its line.
    .map((line) => line.replace(/^.*(?=✔)|^[\u2800-\u28FF] .*?(?=error: )/, ''))
    .filter((line) => line.trim() !== '' && !PASSING.test(line))
    .map((line) => `| ${line}`)
  return [...(printed === '' ? [] : [printed]), ...remarks, ...(exitCode === 0 ? [] : [`exit ${exitCode}`])]
}

const isJson = (text: string): boolean => /^[[{]/.test(text)

/** One line per element. */
function compact(value: unknown): string {
  if (Array.isArray(value)) return value.map((each) => JSON.stringify(each, forScripts)).join('\n') || '[]'
  return JSON.stringify(value, forScripts)
}

const FOR_PEOPLE = new Set(['message', 'hint', 'taskLog', 'reason', 'reasons', 'warnings', 'notes', 'advice'])

/** Masks human-readable text, but keeps whether it is present and the suggested command. */
function forScripts(key: string, value: unknown): unknown {
  // These repeat the commands of other fields.
  if (key === 'suggestions') return undefined
  if (!FOR_PEOPLE.has(key)) return value
  return Array.isArray(value) ? value.length : (/homelab .*/.exec(String(value))?.[0] ?? '…')
}

/** Masks values that vary between runs. */
export function steady(text: string): string {
  // The temporary folder and UUIDs come first, because a part of them may look like a date.
  return text
    .replaceAll(path.join(os.tmpdir(), 'homelab-'), '/tmp/homelab-')
    .replaceAll(` in ${os.tmpdir()} `, ' in /tmp ')
    .replaceAll(/[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}/g, 'UUID')
    .replaceAll(/rtime=\d+,uid=[a-z2-7]{20}/g, 'rtime=TIME,uid=UID')
    .replaceAll(/[▁▂▃▄▅▆▇█]+/g, '▁▂▃')
    .replaceAll(/(UPID:\w+:)\w+:\w+:\w+:/g, '$1…:')
    .replaceAll(/(?<="shortId":"|Which task\? |task log |Task {2,})[\da-f]{8}/g, '…')
    .replaceAll(/(PVE:\w+@\w+:)[^"]+/g, '$1…')
    .replaceAll(/\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d)?(\.\d+)?Z?/g, 'TIME')
    .replaceAll(/TIME -0[78]:00/g, 'TIME OFFSET')
    .replaceAll(/\d{4}-\d\d-\d\dT\d\d-\d\d-\d\dZ/g, 'TIME')
    .replaceAll(/^ +\d\d:\d\d( +\d\d:\d\d)+$/gm, '  CLOCK CLOCK')
    .replaceAll(/^\d\d:\d\d:\d\d(?= )/gm, 'CLOCK')
    .replaceAll(/CPU \d\d:\d\d to \d\d:\d\d/g, 'CPU CLOCK to CLOCK')
    .replaceAll(/\d{4}_\d\d_\d\d-\d\d_\d\d_\d\d/g, 'TIME')
    .replaceAll(/\b20\d{6}(-\d{6})?\b/g, 'TIME')
    .replaceAll(/\w{64}(?=","filename":"homelab-seed-)/g, 'CHECKSUM')
    .replaceAll(/(?<=# homelab: cloud-init-result)\\n.*(?="\]\})/g, ' …')
    .replaceAll(/ctime=\d+/g, 'ctime=TIME')
    .replaceAll(/(?<=<!-- homelab: \d+ created TIME) from=\S+/g, '')
    .replaceAll(/(?<=<!-- homelab: \d+ created TIME) made=\S+/g, '')
    .replaceAll(/(?<=<!-- homelab: \d+ created TIME) unfinished[^>]*(?= -->)/g, '')
    .replaceAll(/,"description":"<!-- homelab: \d+ created TIME -->"|(?:\\n)*<!-- homelab: \d+ created TIME -->/g, '')
    .replaceAll(/-url-[\da-f]{16}/g, '-url-…')
    .replaceAll(/(127\.0\.0\.\d:|vzdumptmp|\.tmp\.)\d+/g, '$1…')
    .replaceAll(/(homelab-config-|homelab-|pveupload-)[\da-zA-Z]{6,}\b/g, 'FOLDER')
    .replaceAll(/([\dA-F]{2}:){31}[\dA-F]{2}/g, 'FINGERPRINT')
    .replaceAll(/"(daysLeft|haState)":("\w+"|\d+)/g, '"$1":0')
    .replaceAll(/BC:24:11(:[\dA-F]{2}){3}/gi, 'MAC')
    .replaceAll(/\b(?:\d+m )?\d+(?:\.\d+)? ?(m?s)\b/g, '0$1')
    .replaceAll(/^(Net (?:in|out) ) .*$/gm, '$1 0')
    .replaceAll(/(?<=\S) {2,}/g, '  ')
    .replaceAll(/(?<= {2})\d+m(?= {2}|$)/gm, '0s')
    .replaceAll(/(?<=TIME {2})\d+(?= {2}FINGERPRINT)/g, '0')
    .replaceAll(/\b[\da-f]{40}\b/g, 'DIGEST')
    .replaceAll(
      /"(\w*[sS]econds|restore|durationMs|responseMs|\w*[uU]sage|memoryUsedBytes|diskUsedBytes|usedBytes|netInBytes|netOutBytes|diskReadBytes|diskWriteBytes)":[\d.]+/g,
      '"$1":0',
    )
    .replaceAll(/\b(disk(?:Read|Write)Bytes|net(?:In|Out)Bytes|uptimeSeconds): \d+/g, '$1: 0')
    .replaceAll(/"(loadAverage|clockOffsetSeconds)":(\[[^\]]*\]|\{[^}]*\})/g, '"$1":[]')
}
