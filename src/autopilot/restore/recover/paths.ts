import {posix} from 'node:path'
/** The folders and volumes of a service, as its backup and its settings name them. */
import {isWithinAny} from '../../backup/changes/paths.js'
import {METADATA_FOLDER} from '../../core/drivers/metadata.js'
import {absolutePatternTest, unescaped} from '../../core/programs/exclude-patterns.js'
import {isWithin} from '../../core/programs/paths.js'
import type {Component} from '../../core/settings/component.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {isVolumePath} from '../../core/settings/volumes.js'
import type {Backup} from '../../core/state/catalog-records.js'
import {isSystemPath} from '../../platforms/docker/compose/types.js'
import {movedPath} from './moves.js'

/** Matches host files that containers often mount, and that every new installation has. */
const HOST_FILE = /^\/etc\/(?:localtime|timezone|hosts|hostname|resolv\.conf|machine-id|passwd|group|os-release)$/
/** Matches folders that every new installation fills. Their files have not survived anything. */
const SYSTEM_FOLDER = /^\/(?:home|var)$|^\/(?:etc|usr|lib|tmp|var\/(?:cache|log|tmp))(?:\/[^/]+)?$/

/** A service, and the backup from which it is recovered. */
export interface ServiceBackup {
  readonly service: ServiceSettings
  readonly backup: Backup
}

/** Returns the paths that restoring a service writes to on the service's host. */
export function writtenPaths(service: ServiceSettings, backup: Backup | undefined): string[] {
  const stored = includedComponents(backup).map(({name}) => movedPath(name, service.movedPaths))
  return dataPaths(service, [...service.paths, ...stored, service.compose ?? ''])
}

/** Returns the paths in a backup that can be lost on their own: its folders, disks, volumes and bind mounts. */
export function storedPaths({backup, service}: ServiceBackup): string[] {
  const components = includedComponents(backup)
  if (components.length === 0) return writtenPaths(service, backup)

  const folders = components.filter(({database}) => database === undefined).map(({name}) => name)
  // A database file that is missing from a surviving folder is damage to that folder.
  const files = components.map(({name}) => name).filter((name) => !isWithinAny(name, folders))
  const mounts = components.flatMap((component) => component.mounts ?? []).map(({path}) => path)
  const isExcluded = absolutePatternTest(service.exclude)
  return dataPaths(service, [...folders, ...files, ...mounts.filter((path) => !isExcluded(path))])
}

/** Returns the paths that a service uses, but leaves out of its backups, such as a large library. */
export function unsavedPaths(subject: ServiceBackup): string[] {
  const {service} = subject
  const stored = storedPaths(subject)
  const mounts = (service.excludedMounts ?? []).filter((path) => !isWithinAny(path, stored))
  const isOwn = (path: string): boolean =>
    isWithinAny(path, stored) || !(isSystemPath(path) || SYSTEM_FOLDER.test(path))
  return dataPaths(service, [...mounts, ...excludedPaths(subject)]).filter(
    (path) => isOwn(path) && !stored.includes(path),
  )
}

/** Returns the volumes that were filesystems of their own. Docker mounts those with `driver_opts` only while in use. */
export function mountedVolumes({backup}: ServiceBackup): string[] {
  return includedComponents(backup)
    .filter(({mountPoint, name}) => mountPoint === name && isVolumePath(name))
    .map(({name}) => name)
}

/** True for an `exclude` pattern that names exactly one path. */
export function isLiteralPath(pattern: string): boolean {
  return /^\/(?:\\.|[^*?[\\])*$/s.test(pattern)
}

/** Returns the paths that `exclude` names, and the mounts in the backup's record that its patterns match. */
function excludedPaths({backup, service: {exclude}}: ServiceBackup): string[] {
  const named = exclude.filter((pattern) => isLiteralPath(pattern)).map((path) => posix.resolve(unescaped(path)))
  const mounts = (backup.components ?? []).flatMap((component) => component.mounts ?? []).map(({path}) => path)
  const isExcluded = absolutePatternTest(exclude)
  return [...named, ...mounts.filter((path) => isExcluded(path) && !isWithinAny(path, named))]
}

function includedComponents(backup: Backup | undefined): Component[] {
  return (backup?.components ?? []).filter(({leftOut}) => leftOut === undefined)
}

function dataPaths({type}: ServiceSettings, names: readonly string[]): string[] {
  return [...new Set(names)].filter((name) => isOnHost(name) && !(type === 'docker' && HOST_FILE.test(name)))
}

function isOnHost(name: string): boolean {
  return name.startsWith('/') && !isWithin(name, METADATA_FOLDER)
}
