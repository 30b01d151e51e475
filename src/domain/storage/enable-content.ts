import {homelab, prose, type Prose} from '../text/advice.js'
import type {NodeStorage} from './storage.js'

/** The storage to add a content type for files to: `local`, or else another directory storage. Active ones come first. */
export function storageToExtend(storages: readonly NodeStorage[]): NodeStorage | undefined {
  const directories = storages.filter(({type}) => type === 'dir' || type === 'btrfs')
  const active = directories.filter(({available}) => available)
  const candidates = active.length > 0 ? active : directories
  return candidates.find(({storage}) => storage === 'local') ?? candidates[0]
}

/** A hint with the command that adds a content type to one of these storages, and keeps its other types. */
export function enableContentHint(storages: readonly NodeStorage[], content: string): Prose {
  const directory = storageToExtend(storages)
  if (directory === undefined) return `Add a directory storage with the content type "${content}"`
  return prose`To enable it: ${homelab`proxmox storage set ${directory.storage} --add-content ${content}`}`
}
