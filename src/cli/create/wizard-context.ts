import fs from 'node:fs'
import path from 'node:path'
import {okAsync, type ResultAsync} from 'neverthrow'
import type {ContextSettings} from '../../config/configuration.js'
import {loadConfiguration} from '../../config/load-configuration.js'
import type {AppEnvironment} from '../../config/locations.js'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import type {Failure} from '../../domain/failure.js'
import {runsOn} from '../../domain/file/appliance.js'
import type {GuestType} from '../../domain/guest.js'
import {imageCatalog} from '../../domain/template/image-catalog.js'
import {counted} from '../../domain/text/lines.js'
import {formatSize} from '../../domain/text/size.js'
import {NodeRepository} from '../../repositories/node/nodes.js'
import type {Pve} from '../../repositories/pve.js'
import {TemplateCatalogService} from '../../services/file/appliances.js'
import {VolumeFileService} from '../../services/file/files.js'
import {Inventory} from '../../services/lookup/inventory.js'
import {readDefaultKey} from '../process/ssh-keys.js'
import type {Choice} from '../terminal/questions.js'

interface FileChoice extends Choice {
  /** Nodes that can use the file. */
  readonly nodes: readonly string[]
}

/** Choices for the questions about a new guest. Lists that could not be read are empty. */
export interface WizardContext {
  readonly type: GuestType
  readonly resources: ClusterResources
  readonly settings: ContextSettings
  /** Public SSH keys of the user. */
  readonly keys: readonly string[]
  /** The file of the key that the command uses without a flag. */
  readonly defaultKey: string | undefined
  /** The bridges of a node, or else of all nodes that are online. */
  bridges(node: string | undefined): Promise<readonly string[]>
  /** ISO images, or template files of containers, on the storages. */
  files(): Promise<readonly FileChoice[]>
  /** Cloud images or container templates that the command downloads, by their names for TEMPLATE. */
  catalog(): Promise<readonly Choice[]>
}

/** Loads the choices for the create wizard. Fails with the API failure if the cluster's resources cannot be read. */
export function loadWizardContext(
  type: GuestType,
  settings: ContextSettings,
  pve: Pve,
  environment: AppEnvironment,
): ResultAsync<WizardContext, Failure> {
  const folder = path.join(environment.home, '.ssh')
  const keys = fs.existsSync(folder) ? fs.readdirSync(folder).filter((file) => file.endsWith('.pub')) : []
  const content = type === 'qemu' ? 'iso' : 'vztmpl'
  return pve
    .repository(Inventory)
    .resources(undefined, 'all')
    .map(async (resources): Promise<WizardContext> => {
      const defaultKey = await readDefaultKey(environment.home)
      return {
        type,
        resources,
        settings,
        keys: keys.map((file) => path.join(folder, file)),
        defaultKey: typeof defaultKey === 'string' ? undefined : defaultKey.file,
        async bridges(chosen) {
          const online = resources.nodes.filter(({status}) => status === 'online').map(({node}) => node)
          const nodes = chosen === undefined ? online : [chosen]
          const lists = await Promise.all(
            nodes.map((node) => listOrEmpty(pve.repository(NodeRepository).bridges(node))),
          )
          return lists.flat()
        },
        async files() {
          const found = await listOrEmpty(
            pve
              .service(VolumeFileService)
              .list(content, {})
              .map(({files}) => [...files]),
          )
          const files = found.map((file) => ({...file, value: type === 'qemu' ? file.volume : file.name}))
          // Several nodes can have the same file on their local storages.
          return [...new Set(files.map(({value}) => value))].map((value): FileChoice => {
            const same = files.filter((file) => file.value === value)
            const storages = new Set(same.map(({storage}) => storage))
            const nodes = [...new Set(same.flatMap((file) => file.nodes))]
            const details = `${[...storages].join(', ')} on ${nodes.join(', ')}`
            return {value, text: same[0]?.name ?? value, details, nodes}
          })
        },
        async catalog() {
          if (type === 'qemu') {
            const known = await listOrEmpty(loadConfiguration(environment).map(({images = {}}) => imageCatalog(images)))
            return known.map(({name, title}) => ({value: name, text: name, details: title}))
          }

          const offered = (await pve.service(TemplateCatalogService).catalog(undefined)).unwrapOr([])
          return offered
            .filter(({name}) => resources.nodes.some((node) => runsOn({file: name}, node)))
            .map(({headline, name}) => ({value: name, text: name, details: headline}))
        },
      }
    })
}

async function listOrEmpty<T>(read: ResultAsync<T[], Failure>): Promise<T[]> {
  return (await read.orElse(() => okAsync<T[], Failure>([]))).unwrapOr([])
}

/** Summary of the cluster: `3 nodes, 10 guests, 12.5 GiB of 112 GiB of memory in use`. */
export function summarizeCluster({guests, nodes}: ClusterResources): string {
  const sum = (key: 'memoryBytes' | 'memoryUsedBytes') => nodes.reduce((all, node) => all + (node[key] ?? 0), 0)
  const memory = `${formatSize(sum('memoryUsedBytes'))} of ${formatSize(sum('memoryBytes'))} of memory in use`
  return `${counted(nodes.length, 'node')}, ${counted(guests.filter(({template}) => !template).length, 'guest')}, ${memory}`
}
