import {ok, type Result} from 'neverthrow'
import type {FailureDetails} from '../failure-details.js'
import {fail, type Failure} from '../failure.js'
import {prose, runOn, type Prose} from '../text/advice.js'

/** Content types of files: images to import, ISO images, container templates. */
export type FileContent = 'import' | 'iso' | 'vztmpl'

export interface VolumeFile {
  /** Volume ID, e.g. `local:iso/debian-12.iso`. */
  readonly volume: string
  /** File name, e.g. `debian-12.iso`. */
  readonly name: string
  readonly storage: string
  readonly shared: boolean
  /** Nodes that can use the file, online ones first. */
  readonly nodes: readonly string[]
  readonly format?: string
  readonly sizeBytes?: number
  /** ISO 8601 UTC. */
  readonly createdAt?: string
}

interface Kind {
  /** Name of the kind in messages, e.g. `ISO image`. */
  readonly noun: string
  readonly plural: string
  /** The command's topic. */
  readonly topic: string
  readonly pattern: RegExp
  readonly extensions: string
}

/** File names that the server accepts (docs/proxmox/files.md, "File names"). */
export const FILE_KINDS: Readonly<Record<FileContent, Kind>> = {
  iso: {
    noun: 'ISO image',
    plural: 'ISO images',
    topic: 'iso',
    pattern: /^.+\.(?:iso|img)$/i,
    extensions: '.iso or .img',
  },
  import: {
    noun: 'disk image',
    plural: 'disk images',
    topic: 'image',
    pattern: /^.+\.(?:ova|qcow2|raw|vmdk)$/,
    extensions: '.qcow2, .raw, .vmdk or .ova',
  },
  vztmpl: {
    noun: 'container template',
    plural: 'container templates',
    topic: 'template',
    pattern: /^.+\.tar(?:\.(?:gz|xz|zst|bz2))?$/,
    extensions: '.tar, .tar.gz, .tar.xz, .tar.zst or .tar.bz2',
  },
}

const MAX_NAME_LENGTH = 255

/** The name that the server uses: without folders, and with `_` for special characters. */
export function normalFileName(name: string): string {
  return name.replace(/^.*[/\\]/, '').replaceAll(/[^\w.-]/gu, '_')
}

/** Returns the name that a file gets on a storage. Fails with `usage` if the server would refuse the name. */
export function storedName(content: FileContent, name: string): Result<string, Failure> {
  const {extensions, pattern, plural} = FILE_KINDS[content]
  const stored = normalFileName(name)
  const details: FailureDetails = {field: 'name', value: name}
  if (stored.length > MAX_NAME_LENGTH) {
    return fail(
      'usage',
      `the name "${stored.slice(0, 40)}…" has ${stored.length} characters; the maximum is ${MAX_NAME_LENGTH}`,
      {
        hint: 'Choose a shorter one with --name NAME',
        details,
      },
    )
  }

  if (pattern.test(stored)) return ok(stored)
  return fail('usage', `invalid name for ${plural}: "${stored}" does not end with ${extensions}`, {
    hint: extensionHint(content, stored),
    details,
  })
}

function extensionHint(content: FileContent, name: string): Prose {
  const {pattern} = FILE_KINDS[content]
  const unpacked = /^(.+)\.(?:gz|xz|zst|bz2|lzo|zip|7z)$/i.exec(name)?.[1]
  if (content !== 'vztmpl' && unpacked !== undefined && pattern.test(unpacked)) return 'Unpack the file first'
  if (content === 'import' && /\.img$/i.test(name)) {
    return prose`Many cloud images are qcow2 images with another extension (see: ${runOn('this-computer')`qemu-img info FILE`}). If so: --name NAME.qcow2`
  }

  return 'Choose another name with --name NAME'
}

/** Splits `local:iso/debian-12.iso`; undefined for other volumes. */
export function readFileVolume(
  volume: string,
): {readonly storage: string; readonly content: string; readonly name: string} | undefined {
  const [, storage, content, name] = /^([A-Za-z][\w.-]*):(iso|import|vztmpl)\/([^/]+)$/.exec(volume) ?? []
  return storage === undefined || content === undefined || name === undefined ? undefined : {storage, content, name}
}

export function findFilesByName(files: readonly VolumeFile[], desired: string): VolumeFile[] {
  return files.filter(({name, volume}) => name === desired || volume === desired)
}

/** Names a file in messages: `local:iso/a.iso on pve1`, or `nas:iso/a.iso` on a shared storage. */
export function fileLabel({nodes, shared, volume}: Pick<VolumeFile, 'nodes' | 'shared' | 'volume'>): string {
  return shared ? volume : `${volume} on ${nodes.join(', ')}`
}
