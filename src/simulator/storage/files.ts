import {dictionary} from '../../domain/dictionary.js'
import {die, paramError, type Json} from '../kernel/pve-error.js'
import {volumeKey, type StorageRecord, type VolumeRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {Figures, isShared} from '../views/node-figures.js'
import {storageType} from './types.js'
import {contentDirectory} from './volume-name.js'
import {hasContent, storageOnNode} from './volumes.js'

const EXTENSIONS = dictionary<RegExp>({
  iso: /[^/]+\.(?:iso|img)$/i,
  vztmpl: /[^/]+\.tar(?:\.(?:gz|xz|zst|bz2))?$/,
  import: /^[\w\-.+=]+\.(?:ova|qcow2|raw|vmdk)$/,
})

/** A new file on a storage. */
export interface FileTarget {
  readonly storage: StorageRecord
  readonly content: string
  readonly filename: string
  readonly volid: string
  readonly path: string
}

/** The file name that the server uses: without directories, and only with letters, digits, `_`, `.` and `-`. */
function normalFilename(name: string): string {
  return name.replace(/^.*[/\\]/, '').replaceAll(/[^\w.-]/g, '_')
}

/**
 * The target of an uploaded or downloaded file.
 * @param verb `upload` or `download`
 * @throws PveError 500 if the storage does not accept this content, 400 for a wrong extension
 */
export function fileTarget(
  world: World,
  node: string,
  {storage: id, content, filename, verb}: {storage: string; content: string; filename: string; verb: string},
): FileTarget {
  const storage = storageOnNode(world, id, node)
  if (storageType(storage.type).layout !== 'file') die(`can't ${verb} to storage type '${storage.type}'`)

  const name = normalFilename(filename)
  if (!EXTENSIONS[content]?.test(name)) {
    paramError({filename: content === 'import' ? 'invalid filename or wrong extension' : 'wrong file extension'})
  }

  if (!hasContent(storage, content)) die(`storage '${id}' does not support '${content}' content`)
  return {
    storage,
    content,
    filename: name,
    volid: `${id}:${content}/${name}`,
    path: `${contentDirectory(storage, content)}/${name}`,
  }
}

/** The format of a file in content lists. */
function fileFormat(content: string, filename: string): string {
  const compression = /\.tar\.(gz|xz|zst|bz2)$/.exec(filename)?.[1]
  if (content === 'vztmpl') return compression === undefined ? 'tar' : `t${compression}`
  if (content === 'import') return filename.split('.').at(-1)!
  return content === 'snippets' ? 'snippet' : content
}

/** True if a storage has enough free space. */
export function hasRoom(world: World, storage: StorageRecord, node: string, bytes: number): boolean {
  return new Figures(world).storage(storage, node).avail >= bytes
}

/** Adds a file to a storage, and replaces one with the same name. */
export function putFile(
  world: World,
  node: string,
  target: FileTarget,
  facts: {readonly size: number; readonly inside?: Json},
): VolumeRecord {
  const volume: VolumeRecord = {
    volid: target.volid,
    storage: target.storage.storage,
    ...(!isShared(target.storage) && {node}),
    content: target.content,
    format: fileFormat(target.content, target.filename),
    size: facts.size,
    used: facts.size,
    ctime: world.clock.now(),
    ...(facts.inside !== undefined && {inside: facts.inside}),
  }
  world.store.of('volumes').put(volumeKey(volume), volume)
  return volume
}

/** The distribution of a container template, derived from its name. */
export function templateFacts(filename: string): Json {
  const ostype = /^(alma|alpine|arch|centos|debian|devuan|fedora|gentoo|nixos|opensuse|rocky|ubuntu)/.exec(
    filename,
  )?.[1]
  const known: Readonly<Record<string, string>> = {alma: 'centos', arch: 'archlinux', rocky: 'centos'}
  return {ostype: ostype === undefined ? null : (known[ostype] ?? ostype)}
}
