import {posix} from 'node:path'
import * as z from 'zod/mini'
import {ALIAS_LIMIT} from '../compose/config.js'
import type {ComposeProject} from '../compose/project.js'
import type {Container} from '../compose/types.js'
import {isPlainPath, type RecordedVolume, type RenderedService} from './record.js'

const optionalText = z.optional(z.string())
const mountSchema = z.object({
  type: optionalText,
  target: z.string(),
  read_only: z.optional(z.boolean()),
  volume: z.nullish(z.object({subpath: optionalText})),
})
const grantsSchema = z.optional(z.array(z.union([z.string(), z.object({source: z.string(), target: optionalText})])))
const filesSchema = z.nullish(z.record(z.string(), z.nullish(z.object({file: optionalText, content: optionalText}))))
const configSchema = z.object({
  services: z.record(
    z.string(),
    z.looseObject({
      profiles: z.optional(z.array(z.string())),
      volumes: z.optional(z.array(z.union([z.string(), mountSchema]))),
      secrets: grantsSchema,
      configs: grantsSchema,
    }),
  ),
  secrets: filesSchema,
  configs: filesSchema,
})
type Config = z.infer<typeof configSchema>
type Service = Config['services'][string]

/**
 * Returns the active services of a Compose project with all variables, env files and includes resolved. Restore tests
 * start containers from this result, so that they never run Compose on untrusted restored files. Returns undefined if
 * Compose's output cannot be parsed.
 */
export async function renderedServices(
  project: ComposeProject,
  containers: readonly Container[],
  volumes: readonly RecordedVolume[],
): Promise<RenderedService[] | undefined> {
  const {parseDocument} = await import('yaml')
  // Compose escapes `$` as `$$` in its output.
  const config = configSchema.safeParse(
    parseDocument(project.rendered?.replaceAll('$$', '$') ?? '').toJS(ALIAS_LIMIT),
  ).data
  if (config === undefined) return undefined

  const services: RenderedService[] = []
  for (const [name, service] of Object.entries(config.services)) {
    const container = containers.find((candidate) => candidate.service === name)
    const {profiles = [], volumes: declared = []} = service
    const isEnabled = profiles.length === 0 || profiles.some((profile) => project.invocation.profiles.includes(profile))
    const known = project.services.find((candidate) => candidate.name === name)
    if ((!isEnabled || known?.isScaledToZero) && container?.status !== 'running') continue

    const longForms = declared.map((mount) => longForm(mount))
    const granted = [...grantsOf(service, 'secrets', config), ...grantsOf(service, 'configs', config)]
    const mounts = [
      ...longForms.map(({read_only: isReadOnly = false, target, volume}) => {
        const source = known?.mounts?.get(posix.resolve('/', target))
        const path = source?.startsWith('/') ? source : volumes.find((candidate) => candidate.name === source)?.path
        return {source: path && posix.resolve(path, volume?.subpath ?? '.'), destination: target, isReadOnly}
      }),
      ...granted.map(({destination, file}) => ({source: file, destination, isReadOnly: true})),
    ]
    services.push({
      name,
      config: service,
      isJob: container?.isFinishedJob === true || known?.isJob === true,
      mounts: mounts.filter(hasPlainSource),
      tmpfs: longForms.filter(({type}) => type === 'tmpfs').map(({target}) => target),
      files: granted.filter(({file}) => file === undefined).map(({content, destination}) => ({destination, content})),
    })
  }

  return services
}

function hasPlainSource<Mount extends {source: string | undefined}>(mount: Mount): mount is Mount & {source: string} {
  return mount.source ? isPlainPath(mount.source) : false
}

function longForm(mount: string | z.infer<typeof mountSchema>): z.infer<typeof mountSchema> {
  if (typeof mount !== 'string') return mount

  const [source = '', target, options = ''] = mount.split(':')
  return target === undefined ? {target: source} : {target, read_only: options.split(',').includes('ro')}
}

function grantsOf(service: Service, kind: 'configs' | 'secrets', config: Config) {
  return (service[kind] ?? []).map((grant) => {
    const {source, target} = typeof grant === 'string' ? {source: grant, target: undefined} : grant
    const destination = posix.resolve(kind === 'secrets' ? '/run/secrets' : '/', target ?? source)
    return {destination, ...config[kind]?.[source]}
  })
}
