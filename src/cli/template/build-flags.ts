import {defined} from '../../domain/defined.js'
import {Flags} from '@oclif/core'
import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {parseChecksum} from '../../domain/file/image.js'
import {countFlag, diskSizeFlag, memoryFlag, parsedBy, textFlag as text, textsFlag as texts} from '../flags.js'

import type {ContextSettings} from '../../config/configuration.js'
import type {CloudImage} from '../../domain/template/image-catalogue.js'
import type {TemplateBuildRequest} from '../../services/template/build.js'
import type {FlagValues} from '../list-command.js'

/** Flags that decide whether the downloaded file is kept. */
export const imageFileFlags = {
  'image-storage': text(
    'Storage to download the image to. Default: local, or another storage with the "import" content type.',
    'STORAGE',
  ),
  'keep-image': Flags.boolean({
    allowNo: true,
    default: false,
    description:
      'Keep the downloaded cloud image after building the template. A template build never deletes a cloud image that was already on the storage.',
  }),
}

/** `all`, or names of nodes with commas. */
const nodesFlag = Flags.custom<'all' | readonly string[]>({
  helpValue: 'all|NODE,…',
  parse: parsedBy((value: string): Result<'all' | readonly string[], Failure> => {
    if (value === 'all') return ok('all')
    const names = value.split(',').map((name) => name.trim())
    return names.every((name) => name !== '')
      ? ok(names)
      : fail('usage', `invalid value "${value}"`, {hint: 'Use all, or pve1,pve2'})
  }),
})

export const templateBuildFlags = {
  name: text('Name of the template. Default: the image name.', 'NAME'),
  nodes: nodesFlag({
    aliases: ['node'],
    description:
      'Nodes on which the template must be available. Nodes with shared storage share one template. Default: the node with the most free memory.',
  }),
  storage: text(
    "Storage for the template's disk. Default: the storage in your config file, or the disk pool with the most free space.",
    'STORAGE',
  ),
  ...imageFileFlags,
  checksum: text(
    "Verify the image against this checksum instead of the publisher's, e.g. sha256:9f86d0….",
    'ALGORITHM:DIGEST',
  ),
  'disk-size': diskSizeFlag({description: 'Size of the disk, e.g. 10GiB. Default: the size of the image.'}),
  cores: countFlag({description: 'Number of CPU cores. Default: 2.', max: 128}),
  memory: memoryFlag({description: 'Amount of memory, e.g. 4GiB. Default: 2GiB.'}),
  bridge: text("Bridge for the template's network interface.", 'BRIDGE'),
  pool: text('Add the template to this resource pool.', 'POOL'),
  tag: texts('Add a tag to the template, which its clones inherit; repeatable.', 'TAG'),
  agent: Flags.boolean({
    allowNo: true,
    default: true,
    description:
      'Enable the QEMU guest agent. If the cloud image does not include the QEMU guest agent, you must install it yourself, e.g. with cloud-init.',
  }),
}

/**
 * Builds the request. Flags override the defaults of the configuration. The default disk size is not used, because it
 * would enlarge the image's disk. Fails with `usage` for an invalid checksum.
 */
export function readTemplateBuild(
  image: CloudImage,
  flags: FlagValues<typeof templateBuildFlags>,
  {defaults, nodes}: Pick<ContextSettings, 'defaults' | 'nodes'>,
): Result<TemplateBuildRequest, Failure> {
  const {agent, bridge, cores, memory, pool, storage, tag} = flags
  const digest = flags.checksum === undefined ? ok(undefined) : parseChecksum(flags.checksum)
  return digest.map((checksum) => ({
    image,
    agent,
    name: flags.name ?? image.name,
    keepImage: flags['keep-image'],
    ...defined({checksum, nodes: flags.nodes, imageStorage: flags['image-storage']}),
    layers: {
      requested: {
        ...defined({bridge, cores, memoryBytes: memory, pool, storage, tags: tag, diskBytes: flags['disk-size']}),
      },
      defaults: withoutDisk(defaults),
      nodeDefaults: Object.fromEntries(Object.entries(nodes).map(([node, own]) => [node, withoutDisk(own)])),
    },
  }))
}

function withoutDisk({diskBytes: _, ...rest}: ContextSettings['defaults']): ContextSettings['defaults'] {
  return rest
}
