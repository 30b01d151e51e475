import {parseVariables} from '../../domain/guest-config/variables.js'
import {parseScriptHeader} from '../../domain/shell/script-name.js'
import {queueCommand} from '../ha/resources.js'
import type {GuestRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {hasPath} from '../storage/node-paths.js'
import {runArchiveScript} from './archives.js'
import {bootState, hasEntryPoint} from './boot.js'
import {changeSystem, systemOf} from './disk.js'
import type {GuestTools} from './guest-tools.js'
import {runNamedScript} from './named-scripts.js'
import {editRawLxcLines} from './raw-lxc-lines.js'
import {
  type CommandResult,
  failed,
  type Input,
  type Machine,
  NotSimulated,
  runScript,
  scriptOf,
  success,
} from './shell.js'
import {runSnippetScript} from './snippets.js'
import {runUserScript} from './user-script.js'

type Program = (args: readonly string[], input: Input) => CommandResult
type Programs = Readonly<Record<string, Program>>

const OS_RELEASE = 'PRETTY_NAME="Debian GNU/Linux 12 (bookworm)"\nID=debian\nVERSION_ID="12"\n'
/** Exit code of `pct` for its own errors. */
const PCT_FAILED = 255
const NOT_FOUND = 127
/** Folders of programs that are not in the PATH of `pct exec`, which is /sbin:/bin:/usr/sbin:/usr/bin. */
const LOCAL_FOLDERS = ['/usr/local/sbin', '/usr/local/bin']

export function hostNameOf({config, type, vmid}: GuestRecord): string {
  return String(type === 'lxc' ? (config['hostname'] ?? `CT${vmid}`) : (config['name'] ?? `vm${vmid}`))
}

/** A running guest. Its files are part of snapshots, clones and backups. */
export function guestMachine(world: World, guest: GuestRecord): Machine {
  const {vmid} = guest
  const name = hostNameOf(guest)
  const machine: Machine = {
    name,
    run(words, input) {
      const {args = [], script = ''} = scriptOf(words) ?? {}
      if (parseScriptHeader(script)?.name === 'run-user-data') return runUserScript(machine, input(), args[2] ?? '')

      const installed = machine.readFile(words[0] ?? '')
      if (installed?.startsWith('#!') === true) return runScript(machine, installed.replace(/.*/, ''), words, input)
      return runNamedScript(world, vmid, words) ?? runProgram(machine, programs, words, input)
    },
    readFile(path) {
      const {files} = systemOf(world, vmid)
      const all = {'/etc/hostname': `${name}\n`, '/etc/os-release': OS_RELEASE, ...files}
      return new Map(Object.entries(all)).get(path)
    },
    writeFile(path, content) {
      changeSystem(world, vmid, {files: {...systemOf(world, vmid).files, [path]: content}})
    },
  }
  const programs: Programs = {
    cat: (args, input) => cat(machine, args, input),
    env(args, input) {
      const start = args.findIndex((arg) => !arg.includes('='))
      if (start === -1) return success(args.map((variable) => `${variable}\n`).join(''))

      const [program = '', ...rest] = args.slice(start)
      const path = args.slice(0, start).find((variable) => variable.startsWith('PATH='))
      const folders = path?.slice('PATH='.length).split(':') ?? configuredPath(guest)
      return machine.run([findProgram(machine, folders, program) ?? program, ...rest], input)
    },
    // Folders and permissions are not simulated.
    mkdir: (args) => (args[0] === '-p' ? success() : unsupported(['mkdir', ...args], name)),
    chmod(args) {
      const [mode, path = ''] = args
      if (mode !== '+x') return unsupported(['chmod', ...args], name)

      const exists = machine.readFile(path) !== undefined
      return exists ? success() : failed(`chmod: cannot access '${path}': No such file or directory`, 1)
    },
    tail(args, input) {
      const [flag, bytes, ...paths] = args
      if (flag !== '-c') return unsupported(['tail', ...args], name)

      const whole = cat(machine, paths, input)
      return {...whole, stdout: whole.stdout.slice(-Number(bytes))}
    },
    test(args) {
      const [flag, path = ''] = args
      if (flag !== '-e' && flag !== '-f') return unsupported(['test', ...args], name)

      const isSystemd = flag === '-e' && path === '/run/systemd/system' && !hasEntryPoint(guest)
      const exists = machine.readFile(path) !== undefined || isSystemd
      return {...success(), exitCode: exists ? 0 : 1}
    },
    wc: (args, input) =>
      args.join(' ') === '-c' ? success(`${input().length}\n`) : unsupported(['wc', ...args], name),
    systemctl(args) {
      // A console outlives changes to the guest's record.
      const current = world.store.of('guests').get(vmid) ?? guest
      if (current.run && args[0] === 'stop' && args.at(-1)?.endsWith('-wait-online.service')) {
        world.store.of('guests').update(vmid, {run: {...current.run, skipsNetworkWait: true}})
        return success()
      }

      const state = bootState(world, current)
      const isBooted = state === 'running' || state === 'degraded'
      if (args[0] === 'is-system-running') return {...success(`${state}\n`), exitCode: state === 'running' ? 0 : 1}
      if (args[0] === 'is-active') return isBooted ? success('active\n') : {...success('inactive\n'), exitCode: 3}
      return unsupported(['systemctl', ...args], name)
    },
  }
  return machine
}

/** A node. It has no files, so that nothing that reads them can take made-up contents for a backup. */
export function nodeMachine(world: World, node: string, tools?: GuestTools): Machine {
  const noFiles = (): never => {
    throw new NotSimulated(`read or write files on ${node}`)
  }

  const machine: Machine = {
    name: node,
    run: (words, input) =>
      runSnippetScript(world, node, words, input) ??
      editRawLxcLines(world, node, words) ??
      runArchiveScript(world, node, words, input) ??
      runProgram(machine, programs, words, input),
    readFile: noFiles,
    writeFile: noFiles,
  }
  const tool = (name: string, args: readonly string[]): CommandResult =>
    tools?.(node, [name, ...args]) ?? unsupported([name, args[0] ?? ''], node)
  const programs: Programs = {
    qm: (args) => tool('qm', args),
    qmrestore: (args) => tool('qmrestore', args),
    test(args) {
      const [flag, path = ''] = args
      if (flag !== '-e') return unsupported(['test', ...args], node)
      return {...success(), exitCode: hasPath(world, node, path) ? 0 : 1}
    },
    pct(args, input) {
      const [verb, vmid, separator, ...words] = args
      if (verb !== 'exec' || separator !== '--') return tool('pct', args)

      const guest = world.store.of('guests').get(Number(vmid))
      if (guest?.type !== 'lxc' || guest.node !== node) {
        return failed(`Configuration file 'nodes/${node}/lxc/${vmid}.conf' does not exist`, PCT_FAILED)
      }

      if (!guest.run) return failed(`container '${vmid}' not running!`, PCT_FAILED)

      const container = guestMachine(world, guest)
      const [program = ''] = words
      const onOwnPath = findProgram(container, configuredPath(guest), program)
      if (onOwnPath !== undefined) return container.run([onOwnPath, ...words.slice(1)], input)
      if (findProgram(container, LOCAL_FOLDERS, program) !== undefined) {
        return failed(`lxc-attach: ${vmid}: No such file or directory - Failed to exec "${program}"`, NOT_FOUND)
      }

      return container.run(words, input)
    },
    'ha-manager'(args) {
      if (args.join(' ') === 'status') return success('quorum OK\n')

      const [, change, target] = /^crm-command node-maintenance (enable|disable) (\S+)$/.exec(args.join(' ')) ?? []
      if (change === undefined) return unsupported(['ha-manager', ...args], node)

      queueCommand(world, `${change}-node-maintenance ${target}`)
      return success()
    },
  }
  return machine
}

/** Runs one of the programs that all machines have, or one of `own`. */
function runProgram(machine: Machine, own: Programs, words: readonly string[], input: Input): CommandResult {
  const {name} = machine
  const shell = scriptOf(words)
  const header = parseScriptHeader(shell?.script ?? '')
  if (header?.name === 'list-updates') {
    throw new NotSimulated(`upgrade the packages of ${name}; it only simulates apt in guests`)
  }

  if (header !== undefined) throw new NotSimulated(`run the script ${header.name} on ${name}`)
  if (shell !== undefined) return runScript(machine, shell.script, shell.args, input)

  const programs: Programs = {
    ...own,
    echo: (args) => success(`${args.join(' ')}\n`),
    false: () => ({...success(), exitCode: 1}),
    hostname: () => success(`${name}\n`),
    sudo: (args) => machine.run(args, input),
    true: () => success(),
    uname: (args) => success(args.includes('-a') ? `Linux ${name} 6.1.0-28-amd64 x86_64 GNU/Linux\n` : 'Linux\n'),
    whoami: () => success('root\n'),
  }
  const [path = '', ...args] = words
  const program = path.replace(/^(?:\/usr)?\/s?bin\//, '')
  if (Object.hasOwn(programs, program)) return programs[program]!(args, input)

  throw new NotSimulated(`run ${program} on ${name}; it only has ${Object.keys(programs).sort().join(', ')}`)
}

/** The folders in a container's own variable PATH, which `pct exec` passes on. */
function configuredPath({config}: GuestRecord): string[] {
  return parseVariables(config['env']).get('PATH')?.split(':') ?? []
}

/** The path of a program that was written to one of these folders. */
function findProgram(machine: Machine, folders: readonly string[], name: string): string | undefined {
  return folders.map((folder) => `${folder}/${name}`).find((path) => machine.readFile(path) !== undefined)
}

function unsupported(words: readonly string[], name: string): never {
  throw new NotSimulated(`run "${words.join(' ')}" on ${name}`)
}

function cat(machine: Machine, args: readonly string[], input: Input): CommandResult {
  const paths = args.filter((arg) => arg !== '--')
  if (paths.length === 0) return success(input())

  const missing = paths.find((path) => machine.readFile(path) === undefined)
  if (missing !== undefined) return failed(`cat: ${missing}: No such file or directory`)
  return success(paths.map((path) => machine.readFile(path)).join(''))
}
