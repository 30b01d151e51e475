import fs from 'node:fs'
import path from 'node:path'
import {err, ok, type Result} from 'neverthrow'
import {insideCheck, isProjectCheck} from '../checks/probe.js'
import {containerProblems, isWithin} from '../programs/compose-project.js'
import {containersOf, readProject, type ComposeProject} from '../programs/compose.js'
import type {Programs} from '../programs/program.js'
import {CANNOT_CHECK, type HealthCheck} from '../settings/health-check.js'
import type {ServiceSettings} from '../settings/settings.js'
import {fail, type Failure} from '../../domain/failure.js'
import {counted, trimmedLines} from '../../domain/text/lines.js'
import type {Clock} from '../../domain/time/clock.js'
import {until} from '../../domain/time/until.js'
import {isolatedProject, type ProjectConfig} from './isolated-project.js'

const CHECK_MS = 300_000
const PAUSE_MS = 2000
/** How often all containers must work in a row: some end soon after their start. */
const LOOKS = 3

const REMOVE = `ids=$(docker ps --all --quiet --filter "label=com.docker.compose.project=$1") || exit
[ -z "$ids" ] || docker rm --force --volumes $ids`
const PORTS = `docker image inspect --format '{{range $port, $_ := .Config.ExposedPorts}}{{$port}} {{end}}' -- "$1" 2>/dev/null ||
{ docker pull --quiet -- "$1" >/dev/null && docker image inspect --format '{{range $port, $_ := .Config.ExposedPorts}}{{$port}} {{end}}' -- "$1"; }`
/** Runs a script in the network of the containers, with the programs of this computer. */
const INSIDE = `id=$(docker ps --quiet --filter "label=com.docker.compose.project=$1" | head -n 1)
pid=$(docker inspect --format '{{.State.Pid}}' "$id") && exec nsenter --net --target "$pid" sh -c "$2"`

interface Means {
  readonly programs: Programs
  readonly clock: Clock
  readonly signal: AbortSignal
  readonly checks: readonly HealthCheck[]
  /** Called if the project cannot be started on this computer. */
  warn(text: string): void
}

/**
 * Starts a restored Compose project next to the original, without a network, and runs its checks.
 * @param root the folder with the restored files
 */
export async function tryProject(
  service: ServiceSettings & {readonly compose: string},
  root: string,
  means: Means,
): Promise<Result<readonly string[], Failure>> {
  const {programs, warn} = means
  const project = await readProject({path: path.join(root, service.compose)}, programs)
  if (project.isErr()) {
    if (project.error.kind !== 'not-supported') return err(project.error)
    warn(`only its files were tested: ${project.error.message}`)
    return ok([])
  }

  const prepared = await prepare(project.value, root, programs)
  if (prepared.isErr()) return err(prepared.error)
  if (typeof prepared.value === 'string') {
    warn(`only its files were tested: ${prepared.value}`)
    return ok([])
  }

  const file = path.join(root, 'homelab-restore-test.json')
  fs.writeFileSync(file, JSON.stringify(prepared.value.config), {mode: 0o600})
  const name = `homelab-test-${service.name.toLowerCase().replaceAll(/[^a-z\d]+/g, '-')}`
  const remove = (using: Programs): Promise<Result<string, Failure>> =>
    using.run({command: 'sh', args: ['-c', REMOVE, 'sh', name]})
  // A test that was killed may have left some.
  const removed = await remove(programs)
  if (removed.isErr()) return err(removed.error)
  const {command, args} = project.value.program
  const words = [
    ...(args[0] === 'compose' ? ['compose'] : []),
    '--project-name',
    name,
    '--file',
    file,
    'up',
    '--detach',
  ]
  try {
    const started = await programs.run({command, args: words})
    const copy = {...project.value, name}
    if (started.isOk()) return await judge(copy, prepared.value.ports, means)
    // If a container ends at once, Compose only reports those that need it.
    const containers = (await containersOf(copy, programs)).unwrapOr([])
    const problems = containers.length === 0 ? [] : containerProblems(copy.services, containers)
    return problems.length === 0 ? err(started.error) : fail('check-failed', problems.map(({text}) => text).join(', '))
  } finally {
    await programs.finish(remove(programs.lasting()))
  }
}

/** Returns the isolated project, or why it cannot be started. */
async function prepare(
  project: ComposeProject,
  root: string,
  programs: Programs,
): Promise<Result<ReturnType<typeof isolatedProject>, Failure>> {
  const {args, command} = project.program
  const printed = await programs.run({command, args: [...args, 'config']})
  if (printed.isErr()) return err(printed.error)
  const {parse} = await import('yaml')
  const config = parse(printed.value) as ProjectConfig
  // The images of the original are those that its data belongs to. They may also have been built here.
  const running = (await containersOf(project, programs)).unwrapOr([])
  const services: Record<string, Readonly<Record<string, unknown>>> = {}
  const ports = new Map<string, readonly number[]>()
  for (const [name, service] of Object.entries(config.services)) {
    const image = running.find((container) => container.service === name)?.image ?? service['image']
    if (typeof image !== 'string') return ok(`the image of ${name} is not on this computer`)
    const exposed = await programs.run({command: 'sh', args: ['-c', PORTS, 'sh', image]})
    if (exposed.isErr()) return ok(`the image of ${name} is not on this computer, and cannot be pulled`)
    ports.set(name, (exposed.value.match(/\d+(?=\/tcp)/g) ?? []).map(Number))
    services[name] = {...service, image}
  }

  const place = await programs.run({command: 'docker', args: ['info', '--format', '{{.DockerRootDir}}']})
  const folders = [...new Set([...trimmedLines(place.unwrapOr('')), '/var/lib/docker'])]
  const real = fs.realpathSync(root)
  const copyOf = (original: string): string | undefined => {
    const copy = isWithin(original, root) ? original : path.join(root, original)
    if (!fs.existsSync(copy)) return undefined
    const target = fs.realpathSync(copy)
    // A symbolic link leads to the original, whose copy is in the backup as well.
    if (isWithin(target, real)) return target
    const linked = path.join(real, target)
    return fs.existsSync(linked) && fs.realpathSync(linked) === linked ? linked : undefined
  }
  return ok(
    isolatedProject(
      {...config, name: project.name, services},
      (one) =>
        'path' in one
          ? copyOf(one.path)
          : folders.map((folder) => copyOf(path.join(folder, 'volumes', one.volume, '_data'))).find(Boolean),
      (name) => ports.get(name) ?? [],
    ),
  )
}

/** Waits until all containers work, and runs the checks of the service in their network. */
async function judge(
  project: ComposeProject,
  ports: ReadonlyMap<number, number>,
  {checks, clock, programs, signal}: Means,
): Promise<Result<readonly string[], Failure>> {
  const own = checks.flatMap((check) => (isProjectCheck(check) ? (insideCheck(behind(check, ports)) ?? []) : []))
  let problem = ''
  let good = 0
  const look = async (): Promise<Result<readonly string[], Failure> | undefined> => {
    const containers = await containersOf(project, programs)
    if (containers.isErr()) return err(containers.error)
    const problems = containerProblems(project.services, containers.value)
    problem = problems.map(({text}) => text).join(', ')
    if (problems.some(({state}) => state === 'failed')) return fail('check-failed', problem)
    for (const {name, script} of problem === '' ? own : []) {
      const output = await programs.run({command: 'sh', args: ['-c', INSIDE, 'sh', project.name, script]})
      const found = output.match(
        (text) => text.trim(),
        ({message}) => message,
      )
      if (found.includes(CANNOT_CHECK)) return fail('check-failed', `${name}: ${found}`)
      if (found !== '') problem = `${name}: ${found}`
    }

    good = problem === '' ? good + 1 : 0
    const seen = [counted(containers.value.length, 'container'), ...own.map(({name}) => name)]
    return good >= LOOKS ? ok(seen) : undefined
  }

  const late = (why: 'interrupted' | 'timeout'): Result<never, Failure> =>
    why === 'interrupted' ? fail(why, why) : fail('check-failed', problem)
  return until(look, {clock, deadline: clock.now() + CHECK_MS, late, pauseMs: PAUSE_MS, signal})
}

/** Changes the port of a check from that of the host to the one that the container itself uses. */
function behind(check: HealthCheck, ports: ReadonlyMap<number, number>): HealthCheck {
  const {port, url} = check as {readonly port?: number; readonly url?: string}
  if (url === undefined) return port === undefined ? check : ({...check, port: ports.get(port) ?? port} as HealthCheck)
  const address = new URL(url)
  const outside = Number(address.port || (address.protocol === 'https:' ? 443 : 80))
  address.port = String(ports.get(outside) ?? outside)
  return {...check, url: address.href} as HealthCheck
}
