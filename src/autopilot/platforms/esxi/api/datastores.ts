import {posix} from 'node:path'
import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {DATACENTER, type Esxi} from './client.js'
import {isFault, type Ref} from './soap.js'

/** The path of a file or folder on an ESXi datastore. The API writes it as `[datastore1] web/web.vmx`. */
export interface DatastorePath {
  readonly datastore: string
  readonly path: string
}

export interface Datastore {
  readonly name: string
  readonly browser: Ref | undefined
  readonly freeBytes: number
  readonly isAccessible: boolean
  /**
   * The two paths at which the ESXi host mounts the datastore: first the one with its UUID, then the one with its name.
   * Neither has a trailing slash.
   */
  readonly mounts: readonly string[]
}

export function parsePath(text: string | undefined): DatastorePath | undefined {
  const [, datastore, path] = /^\[([^\]]+)\] ?(.+)$/.exec(text ?? '') ?? []
  return datastore === undefined || path === undefined ? undefined : {datastore, path}
}

export function formatPath({datastore, path}: DatastorePath): string {
  return `[${datastore}] ${path}`
}

export function childOf({datastore, path}: DatastorePath, name: string): DatastorePath {
  return {datastore, path: `${path}/${name}`}
}

export function folderOf({datastore, path}: DatastorePath): DatastorePath {
  return {datastore, path: posix.dirname(path)}
}

/**
 * Resolves a file name from a `.vmx` file or a disk descriptor to a datastore path. Returns undefined if the file is
 * outside all datastores.
 */
export function resolvePath(
  name: string,
  from: DatastorePath,
  datastores: readonly Datastore[],
): DatastorePath | undefined {
  if (!name.startsWith('/')) {
    const path = posix.join(posix.dirname(from.path), name)
    return path.split('/')[0] === '..' ? undefined : {datastore: from.datastore, path}
  }

  const absolute = posix.normalize(name)
  for (const datastore of datastores) {
    const mount = datastore.mounts.find((folder) => absolute.startsWith(`${folder}/`))
    if (mount !== undefined) return {datastore: datastore.name, path: absolute.slice(mount.length + 1)}
  }

  return undefined
}

/** Returns the absolute path with which a `.vmx` file refers to a file outside of its own folder. */
export function hostPath({datastore, path}: DatastorePath, datastores: readonly Datastore[]): string {
  const mount = datastores.find(({name}) => name === datastore)?.mounts[0] ?? `/vmfs/volumes/${datastore}`
  return `${mount}/${path}`
}

/** Lists the datastores of a host. Fails like any `Esxi` request. */
export function listDatastores(esxi: Esxi): ResultAsync<readonly Datastore[], Failure> {
  return esxi.list('Datastore', ['summary', 'browser']).map((objects) =>
    objects.map(({values}) => {
      const summary = values.get('summary')
      const name = summary?.textAt('name') ?? ''
      const byUuid = /\/vmfs\/volumes\/[^/]+/.exec(summary?.textAt('url') ?? '') ?? []
      return {
        name,
        browser: values.get('browser')?.ref,
        freeBytes: Number(summary?.textAt('freeSpace')),
        isAccessible: summary?.textAt('accessible') === 'true',
        mounts: [...byUuid, `/vmfs/volumes/${name}`],
      }
    }),
  )
}

/**
 * Returns the files and folders whose names match a wildcard pattern, from the root folder of each accessible
 * datastore. Passes on the failures of `Esxi.task`.
 */
export function findInDatastoreRoots(esxi: Esxi, pattern: string): ResultAsync<readonly DatastorePath[], Failure> {
  return safeTry(async function* () {
    const found: DatastorePath[] = []
    for (const {browser, isAccessible, name} of yield* listDatastores(esxi)) {
      if (!isAccessible || browser === undefined) continue

      const result = yield* esxi.task({
        action: `list datastore ${name}`,
        method: 'SearchDatastore_Task',
        target: browser,
        parameters: {datastorePath: `[${name}]`, searchSpec: {matchPattern: pattern}},
      })
      for (const file of result?.all('file') ?? []) found.push({datastore: name, path: file.textAt('path') ?? ''})
    }

    return ok(found)
  })
}

/**
 * Creates a folder on a datastore. Its parent must exist. Fails with `already-exists` if the folder exists, so that a
 * restore never writes into someone else's folder.
 */
export function makeFolder(esxi: Esxi, folder: DatastorePath): ResultAsync<unknown, Failure> {
  const name = formatPath(folder)
  const parameters = {name, datacenter: DATACENTER, createParentDirectories: false}
  return esxi
    .manager('fileManager')
    .andThen((target) => esxi.call({action: `create ${name}`, method: 'MakeDirectory', target, parameters}))
}

/** Deletes a folder with its contents, if it exists. Fails like `Esxi.task`. */
export function deleteFolder(esxi: Esxi, folder: DatastorePath): ResultAsync<unknown, Failure> {
  const name = formatPath(folder)
  const parameters = {name, datacenter: DATACENTER}
  return esxi
    .manager('fileManager')
    .andThen((target) => esxi.task({action: `delete ${name}`, method: 'DeleteDatastoreFile_Task', target, parameters}))
    .orElse((failed) => (isFault(failed, 'FileNotFound') ? ok(undefined) : err(failed)))
}

/**
 * Copies a virtual disk and its parent disks into one thin-provisioned disk, as `vmkfstools -i SOURCE -d thin TARGET`
 * does. Returns the failures of `Esxi.task`.
 */
export function copyAsThinDisk(esxi: Esxi, source: DatastorePath, copy: DatastorePath): ResultAsync<unknown, Failure> {
  const parameters = {
    sourceName: formatPath(source),
    sourceDatacenter: DATACENTER,
    destName: formatPath(copy),
    destDatacenter: DATACENTER,
    // The ESXi API requires an adapter type for the disk. Any value works, because the `.vmx` file sets the VM's actual
    // controller.
    destSpec: {$type: 'VirtualDiskSpec', diskType: 'thin', adapterType: 'lsiLogic'},
  }
  const action = `create the thin disk ${formatPath(copy)}`
  return esxi
    .manager('virtualDiskManager')
    .andThen((target) => esxi.task({action, method: 'CopyVirtualDisk_Task', target, parameters}))
}
