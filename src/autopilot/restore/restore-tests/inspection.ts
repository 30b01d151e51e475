import * as z from 'zod/mini'
import {fieldsOf, isDefaultCapability, isRestriction, listOf} from './isolated-project.js'

export const createdSchema = z.object({
  Id: z.string(),
  Name: z.string(),
  HostConfig: z.record(z.string(), z.unknown()),
  Mounts: z.nullish(
    z.array(z.object({Type: z.string(), Name: z.optional(z.string()), Source: z.optional(z.string())})),
  ),
})
export type CreatedContainer = z.infer<typeof createdSchema>

/** The fields of Docker's `HostConfig` that must be empty, because they would give a container access to its host. */
const MUST_BE_EMPTY = [
  'CgroupParent',
  'DeviceCgroupRules',
  'DeviceRequests',
  'Devices',
  'Links',
  'PidMode',
  'PortBindings',
  'Privileged',
  'PublishAllPorts',
  'Sysctls',
  'UTSMode',
  'UsernsMode',
  'VolumesFrom',
]
const PRIVATE_IPC: readonly unknown[] = ['', 'none', 'private', 'shareable']

/**
 * Checks that the containers of a restore test are isolated from this machine. Returns a description of the first
 * isolation problem, or undefined if there is none. Inspects the created containers instead of the Compose file,
 * because Compose might interpret that file in unexpected ways.
 * @param sources the paths that may be mounted
 */
export function isolationBreach(
  containers: readonly CreatedContainer[],
  sources: ReadonlySet<string>,
): string | undefined {
  const members = containers.flatMap(({Id, Name}) => [`container:${Id}`, `container:${Name.slice(1)}`])
  const networks: readonly unknown[] = ['none', ...members]
  for (const {HostConfig: host, Mounts, Name} of containers) {
    const container = Name.slice(1)
    // Allow anonymous volumes, which are new and empty. Docker creates one for each `VOLUME` of the image.
    const mount = Mounts?.find(({Name: volume = '', Source = '', Type}) =>
      Type === 'volume' ? !/^[\da-f]{64}$/.test(volume) : Type !== 'tmpfs' && !sources.has(Source),
    )
    if (mount !== undefined) {
      return `${container} would mount ${mount.Source}, which is not part of the restored test data`
    }

    const field = [
      ...MUST_BE_EMPTY.filter((key) => !isEmpty(host[key])),
      !networks.includes(host['NetworkMode']) && 'NetworkMode',
      !PRIVATE_IPC.includes(host['IpcMode']) && 'IpcMode',
      !listOf(host['CapAdd']).every((name) => isDefaultCapability(name)) && 'CapAdd',
      !listOf(host['SecurityOpt']).every((option) => isRestriction(option)) && 'SecurityOpt',
      fieldsOf(host['LogConfig'])['Type'] !== 'json-file' && 'LogConfig',
    ].find(Boolean)
    if (field) return `${container} would not be isolated because of its Docker setting ${field}`
  }

  return undefined
}

function isEmpty(value: unknown): boolean {
  return typeof value === 'object' ? Object.keys(fieldsOf(value)).length === 0 : !value
}
