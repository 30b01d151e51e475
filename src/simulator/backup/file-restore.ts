/** Browses and downloads the files in a backup on a backup server (PVE/API2/Storage/FileRestore.pm). */

import {backupContents} from '../guest/backup-contents.js'
import {Download, type Call} from '../kernel/call.js'
import {die, paramError, type Json} from '../kernel/pve-error.js'
import {checkVolumeAccess} from '../storage/access.js'
import {findVolume, storageOnNode} from '../storage/volumes.js'
import {zipOf} from './zip.js'

interface Entry {
  /** `v` for an archive, disk or partition, `d` for a folder, `f` for a file. */
  readonly type: 'd' | 'f' | 'v'
  readonly size?: number
  readonly content?: Buffer
}

/** `GET …/file-restore/list` */
export function listFiles(call: Call): Json {
  const {entries, path} = openBackup(call)
  if (path !== '' && !entries.has(path)) die('proxmox-file-restore failed: Error: no block device found in the backup')
  return [...entries]
    .filter(([name]) => name.slice(0, name.lastIndexOf('/')) === path)
    .map(([name, {size, type}]) => ({
      filepath: Buffer.from(name).toString('base64'),
      leaf: type === 'f' ? 1 : 0,
      ...(size !== undefined && {size}),
      text: name.slice(path.length + 1),
      type,
    }))
}

/**
 * `GET …/file-restore/download`. Proxmox VE answers with 200 before its worker reads the backup. If the worker fails, the
 * body just ends early.
 */
export function downloadFile(call: Call): Download {
  const {entries, isDamaged, path} = openBackup(call)
  const files: {name: string; content: Buffer}[] = []
  for (const [name, {content}] of entries) {
    if (content === undefined || !name.startsWith(`${path}/`)) continue

    files.push({name: name.slice(path.lastIndexOf('/') + 1), content})
  }

  const entry = entries.get(path)
  const body = entry === undefined ? Buffer.alloc(0) : (entry.content ?? zipOf(files))
  return new Download('application/octet-stream', isDamaged ? body.subarray(0, body.length >> 1) : body)
}

/** Returns all entries of the requested backup by path, and the requested path. The top level has the path `''`. */
function openBackup(call: Call): {entries: Map<string, Entry>; isDamaged: boolean; path: string} {
  const id = call.required('storage')
  const storage = storageOnNode(call.world, id, call.node)
  if (storage.type !== 'pbs') paramError({storage: 'Only PBS storages supported for file-restore.'})

  const given = call.required('volume')
  const volid = given.startsWith(`${id}:`) ? given : `${id}:${given}`
  const volume = findVolume(call.world, volid, call.node) ?? die(`volume '${volid}' does not exist`)
  checkVolumeAccess(call, {storage, volname: volid.slice(id.length + 1), volid})
  const contents =
    backupContents(volume) ?? die('proxmox-file-restore failed: Error: no block device found in the backup')

  const entries = new Map<string, Entry>()
  const disks = Object.entries(contents.disks)
  let root = '/root.pxar.didx'
  if (contents.type === 'qemu') {
    for (const [key, {size}] of disks) entries.set(`/drive-${key}.img.fidx`, {type: 'v', size})

    // The guest's files are on the first partition of its first disk.
    const partitions = `/drive-${disks[0]?.[0]}.img.fidx/part`
    root = `${partitions}/1`
    entries.set(partitions, {type: 'v'}).set(root, {type: 'v'})
  } else {
    entries.set(root, {type: 'v', size: disks.reduce((sum, [, {used}]) => sum + used, 0)})
  }

  for (const [file, text] of Object.entries(contents.behaviour?.system?.files ?? {})) {
    for (const {index} of file.matchAll(/(?<=.)\//g)) entries.set(root + file.slice(0, index), {type: 'd'})

    entries.set(root + file, {type: 'f', size: text.length, content: Buffer.from(text, 'latin1')})
  }

  const filepath = call.required('filepath')
  const path = filepath === '/' ? '' : Buffer.from(filepath, 'base64').toString()
  return {entries, isDamaged: volume.damage !== undefined, path}
}
