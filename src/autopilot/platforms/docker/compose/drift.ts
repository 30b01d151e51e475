import {posix} from 'node:path'
import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import {failure, type Failure} from '../../../../domain/failure.js'
import {prose} from '../../../../domain/text/advice.js'
import {query} from '../../../core/programs/paths.js'
import type {Programs} from '../../../core/programs/program.js'
import {runOnHost} from '../../../core/programs/sudo.js'
import {parseDockerJson} from '../containers.js'
import {isKeptName} from '../image-names.js'
import {expandNames} from './command.js'
import {parseComposeFile, variablesIn} from './config.js'
import {filesToRead} from './invocations.js'
import {containersOf, type ComposeProject} from './project.js'
import {inspectedSchema, lostSettings} from './settings.js'
import {isSystemPath, serviceMounts, type Container, type ServiceMount} from './types.js'

const ANONYMOUS_VOLUME = /^[\da-f]{64}$/
const TEXTS = `for file; do [ ! -f "$file" ] || head -c 1000000 -- "$file"; printf '\\0'; done`

/**
 * Fails with `conflict` if `docker compose up` would change a container's mounts or drop the value of a variable. For
 * example, the user may have run `DATA=/srv docker compose up`, and the autopilot cannot know that value of `DATA`.
 * @param movedImages the names in which containers differ from the files because the autopilot has changed a tag
 */
export function checkRecreatable(
  project: ComposeProject,
  programs: Programs,
  movedImages: readonly string[] = [],
): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const containers = yield* await containersOf(project, programs)
    yield* checkMounts(project, serviceMounts(containers))
    yield* checkFileVariables(project, containers, programs)
    const [lost] = yield* lostVariables(project, containers, movedImages, programs)
    return lost === undefined ? ok() : err(refusal(project, lost))
  })
}

/** Fails with `conflict` if the Compose files specify different mounts than the containers last used. */
export function checkMounts(project: ComposeProject, mounts: readonly ServiceMount[]): Result<void, Failure> {
  for (const {destination, service: name, source} of mounts) {
    const service = project.services.find((candidate) => candidate.name === name)
    if (service === undefined || isSystemPath(source) || project.files.includes(source)) continue

    const planned = service.mounts?.get(destination)
    // An anonymous volume is not lost when Compose recreates a container, because the new container inherits it.
    const isKept = planned === undefined && (ANONYMOUS_VOLUME.test(source) || service.hasVolumesFrom === true)
    const newSource = planned ?? 'nothing'
    if (planned !== source && !isKept) {
      return err(refusal(project, `${name} would mount ${newSource} instead of ${source} at ${destination}`))
    }
  }

  return ok()
}

/** Without its variable, a secret or config is blank, or Compose fails after it has replaced the container. */
function checkFileVariables(project: ComposeProject, containers: readonly Container[], programs: Programs) {
  const {host, invocation} = project
  const services = project.services.filter(({name}) => containers.some(({service}) => service === name))
  return safeTry<void, Failure>(async function* () {
    const needed = services.flatMap(({fileVariables = []}) => fileVariables)
    const hasConfigs = services.some(({printed}) => printed?.has('configs'))
    for (const {text} of hasConfigs ? (yield* readProjectTexts(project, programs)).files : []) {
      const contents = (await parseComposeFile(text))?.contents.join() ?? ''
      needed.push(...variablesIn(contents.replaceAll(/\$\{\w+:?[-+][^}]*\}/g, '')))
    }

    if (needed.length === 0) return ok()

    const texts = needed.map((variable) => `_$${variable}`)
    const site = {host, mounts: [], programs: programs.outsideView()}
    const expanded = yield* expandNames(texts, filesToRead(invocation).envFiles, invocation, site)
    const lost = needed[texts.findIndex((text) => !expanded.has(text))]
    return lost ? err(refusal(project, `a secret or config depends on ${lost}, but no env file defines it`)) : ok()
  })
}

function refusal({host, invocation, name}: ComposeProject, change: string): Failure {
  const envFile = invocation.envFiles.at(-1) ?? posix.join(invocation.folder, '.env')
  return failure('conflict', `refusing to recreate the containers of ${name}: ${change}`, {
    hint: prose`If the project was started with shell variables, add them to ${envFile}. If the change is intended, apply it once with ${runOnHost(host)`docker compose up -d`}`,
  })
}

/**
 * Lists the images, environment variables and settings that would change if the containers were recreated. They can change if the
 * Compose files use a variable that was set only in the user's shell, and not in an env file.
 */
function lostVariables(
  project: ComposeProject,
  containers: readonly Container[],
  movedImages: readonly string[],
  programs: Programs,
): ResultAsync<string[], Failure> {
  return safeTry(async function* () {
    if (containers.length === 0) return ok([])

    const undefinedIn = yield* undefinedVariables(project, programs)
    const args = ['container', 'inspect', ...containers.map(({id}) => id)]
    const printed = yield* await programs.run({command: 'docker', args, host: project.host})
    const inspected = yield* parseDockerJson(printed, z.array(inspectedSchema))
    const changes = containers.flatMap((container, index) => {
      const service = project.services.find(({name}) => name === container.service)
      const actual = inspected[index]
      if (service === undefined || actual === undefined) return []

      const variables = (actual.Config.Env ?? []).map((entry) => {
        const [key = ''] = entry.split('=', 1)
        const planned = service.environment?.get(key)
        if (planned === undefined || entry === key || entry === `${key}=${planned ?? ''}`) return undefined
        // If a Compose file lists an environment variable without a value, Compose takes the value from the shell.
        return planned === null ? key : undefinedIn.get(`${service.name} environment ${key}`)
      })
      const isExplained = isKeptName(container.imageName) || movedImages.includes(container.imageName)
      if (service.image !== undefined && service.image !== container.imageName && !isExplained) {
        variables.push(undefinedIn.get(`${service.name} image`))
      }

      const lost = variables
        .filter((variable) => variable !== undefined)
        .map((variable) => `${service.name} was started with a value for ${variable}`)
      // A blank setting falls back to that of the image, so a difference does not prove that the variable had a value.
      for (const key of lostSettings(actual, service)) {
        const variable = undefinedIn.get(`${service.name} ${key}`)
        if (variable !== undefined) lost.push(`"${key}" of ${service.name} would change, and depends on ${variable}`)
      }

      return lost.map((change) => `${change}, but no env file defines that variable`)
    })
    return ok(changes)
  })
}

/** Reads the Compose files and env files of a project. A missing file is empty. Fails like `Programs.run`. */
export function readProjectTexts({host, invocation}: ComposeProject, programs: Programs) {
  const {envFiles, files} = filesToRead(invocation)
  const paths = [...envFiles, ...files]
  return query(TEXTS, ['sh', ...paths], host, programs.outsideView()).map((texts) => {
    const read = paths.map((path, index) => ({path, text: texts[index] ?? ''}))
    return {envFiles: read.slice(0, envFiles.length), files: read.slice(envFiles.length)}
  })
}

/**
 * Finds the variables that Compose files use but no env file defines. The map's key says where each variable is used:
 * `SERVICE KEY` for a key such as `image`, or `SERVICE environment NAME` for the environment entry NAME.
 */
function undefinedVariables(
  project: ComposeProject,
  programs: Programs,
): ResultAsync<ReadonlyMap<string, string | undefined>, Failure> {
  return safeTry(async function* () {
    const {envFiles, files} = yield* readProjectTexts(project, programs)
    const definitions = envFiles.map(({text}) => text).join('\n')
    const known = new Set(definitions.match(/(?<=^(?:export )?)\w+(?= *[:=])/gm))
    const firstUndefined = (value: unknown): string | undefined =>
      variablesIn(String(value)).find((variable) => !known.has(variable))

    const found = new Map<string, string | undefined>()
    const parsed = await Promise.all(files.map(({text}) => parseComposeFile(text)))
    for (const file of parsed) {
      for (const [name, service] of file?.services ?? []) {
        for (const [key, value] of Object.entries(service)) {
          // A later file adds to a list or a map, and replaces any other value.
          const earlier = typeof value === 'object' ? found.get(`${name} ${key}`) : undefined
          found.set(`${name} ${key}`, firstUndefined(JSON.stringify(value)) ?? earlier)
        }

        const {environment} = service
        const entries = Array.isArray(environment)
          ? environment.map((entry) => [String(entry).split('=', 1)[0], entry])
          : Object.entries(Object(environment) as object)
        for (const [key, value] of entries) found.set(`${name} environment ${String(key)}`, firstUndefined(value))
      }
    }

    // A service names only the key of a network, whose definition may take its name from a variable.
    const inNetworks = firstUndefined(JSON.stringify(parsed.map((file) => file?.networks)))
    for (const {name} of project.services) found.set(`${name} networks`, found.get(`${name} networks`) ?? inNetworks)

    return ok(found)
  })
}
