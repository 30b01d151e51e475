/** Divides a guest into the parts that a disaster can destroy separately. */

import {compact} from '../compact.js'
import type {DiskLine} from '../device/disks.js'
import {
  bindMountFault,
  controllerFault,
  excludedPathFault,
  excludedPathsOf,
  leftOutDisks,
  nodeFolderFault,
  omittedDiskFault,
} from './contents.js'
import {workingJobs} from './coverage.js'
import {dataDisks, dataFolders} from './disks.js'
import type {AuditFacts, GuestFacts} from './facts.js'
import type {Fault} from './finding.js'
import {isIgnored, type IgnoreRule} from './ignore.js'
import {whereIsDisk, whereIsFolder, whereIsSharedFolder, type Whereabouts} from './whereabouts.js'

/** A disk, mount, controller or excluded path of a guest. */
export interface GuestPart {
  /** Its key in the guest's settings, or a path. */
  readonly name: string
  readonly whereabouts: Whereabouts
  /** Set for a disk that a backup can contain. */
  readonly disk?: DiskLine
  /** The folder of the node that the guest uses. */
  readonly folder?: string
  /** Where a container has the disk or folder. */
  readonly mountPath?: string | undefined
  /** Why new backups leave it out. This is the audit's fault, so the same ignore rule applies. */
  readonly omission?: Fault
  /** For excluded paths: the storages of the jobs that do not exclude them. */
  readonly savedOn?: readonly string[]
}

/** Lists the parts of a guest. Returns none if its settings could not be read. */
export function partsOf(subject: GuestFacts, facts: AuditFacts): GuestPart[] {
  const {config = {}, controllers, guest} = subject
  const folderPart = (name: string): GuestPart => ({
    name,
    folder: subject.mappedFolders?.get(name) ?? name,
    whereabouts: whereIsSharedFolder(name, subject, facts),
    omission: nodeFolderFault(name, subject, facts),
  })
  const controllerPart = (name: string): GuestPart => ({
    name,
    whereabouts: whereIsFolder('/dev', guest.node, facts),
    omission: controllerFault(name),
  })

  const parts = [
    ...diskParts(subject, facts),
    ...dataFolders(config).map(folderPart),
    ...controllers.map(controllerPart),
    ...excludedPathParts(subject, facts),
  ]
  return parts.map((part) => (part.omission === undefined ? part : {...part, omission: {...part.omission, guest}}))
}

/**
 * True if the owner has said that a part needs no backup.
 * @param notBackedUp keys, volumes and paths, from the setting `not_backed_up`
 * @param ignore the rules in `audit.ignore`
 */
export function isWaived(part: GuestPart, notBackedUp: readonly string[], ignore: readonly IgnoreRule[]): boolean {
  const {disk, folder, name, omission} = part
  if (omission === undefined) return false
  return compact([name, folder, disk?.volume]).some((own) => notBackedUp.includes(own)) || isIgnored(ignore, omission)
}

function diskParts(subject: GuestFacts, facts: AuditFacts): GuestPart[] {
  const {config = {}, guest} = subject
  const leftOut = leftOutDisks(guest.type, config)
  const detached = leftOut.filter(({kind}) => kind === 'unused')
  const parts = [...dataDisks(guest.type, config), ...detached].map((disk): GuestPart | undefined => {
    const part = {name: disk.key, mountPath: disk.mountPath, whereabouts: whereIsDisk(disk, guest.node, facts)}
    if (disk.kind === 'bind') return {...part, folder: disk.volume, omission: bindMountFault(disk, subject, facts)}
    if (!leftOut.some(({key}) => key === disk.key)) return {...part, disk}

    const omission = omittedDiskFault(subject, config, disk)
    return omission && {...part, disk, omission}
  })
  return compact(parts)
}

function excludedPathParts({config = {}, guest}: GuestFacts, facts: AuditFacts): GuestPart[] {
  const rootfs = dataDisks(guest.type, config).find(({kind}) => kind === 'rootfs')
  const jobs = workingJobs(guest, facts)
  const paths = jobs.flatMap(excludedPathsOf)
  if (rootfs === undefined || paths.length === 0) return []

  const omission = excludedPathFault(paths)
  return [...new Set(paths)].map((path) => {
    // The path can be on a mount point. What it excludes there is lost with that disk.
    const mounts = dataDisks(guest.type, config).filter(
      ({mountPath}) => mountPath && `${path}/`.startsWith(`${mountPath}/`),
    )
    const savedOn = jobs.filter((job) => !excludedPathsOf(job).includes(path)).map(({storage}) => storage)
    return {name: path, whereabouts: whereIsDisk(mounts.at(-1) ?? rootfs, guest.node, facts), omission, savedOn}
  })
}
