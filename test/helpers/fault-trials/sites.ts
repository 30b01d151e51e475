import {execFileSync} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {ARCHIVE_END, encodeHeader, padding} from '../../../src/autopilot/core/programs/tar-entries.js'
import type {Backup} from '../../../src/autopilot/core/state/catalog-records.js'
import {volumeKey} from '../../../src/simulator/kernel/state.js'
import {putQuickRepository, QUICK_PASSWORD} from '../backup/copy-lab.js'
import {readVma, writeVma} from '../backup/vma.js'
import {lab} from '../placement/lab.js'
import type {Dice} from '../placement/random-clusters.js'
import {pveFor, startCluster} from '../proxmox/cluster.js'
import {TrialHome} from './home.js'
import {archiveTamperer, resticTamperer, storageTamperer, type Tamperer} from './replicas.js'
import {liveOn, makeService} from './services.js'

export const DESTINATIONS = ['archive folder', 'restic repository', 'Proxmox storage'] as const
export type DestinationName = (typeof DESTINATIONS)[number]
export type Role = 'copy' | 'first replica'

/** An installation with one random service, and the destination that a trial tampers with. */
export interface Site {
  /** Describes the source, for failure messages. */
  readonly source: string
  readonly home: TrialHome
  readonly service: {readonly name: string}
  /** Name of the destination in the config file; undefined for the primary one. */
  readonly copy: string | undefined
  readonly tamperer: Tamperer
  /** Lets a day pass in which the service gets new data, and backs it up. Returns the complaints of the run. */
  night(): Promise<readonly string[]>
  /** Reads backups back, and returns how they differ from the data that the service had. */
  lies(backups: readonly Backup[]): Promise<string[]>
  remove(): Promise<void>
}

const NAME = 'service'
const COPY = 'attic'
/** Not the node that answers the API, so that it can go offline. */
const NODE = 'pve2'
/** Without it, the time of day would decide whether one lost night makes the backups too old. */
const MAX_AGE = '7d'
const DAY_SECONDS = 86_400
const RETENTION = {keep_last: 5}

/** A guest's first replica is always on a Proxmox storage, and a storage accepts only guests. */
export function openSite(die: Dice, destination: DestinationName, role: Role): Promise<Site> {
  const isGuest = destination === 'Proxmox storage' || (role === 'copy' && die.chance(0.3))
  return isGuest ? guestSite(die, destination, role) : fileSite(die, destination, role)
}

async function fileSite(die: Dice, destination: DestinationName, role: Role): Promise<Site> {
  const isRestic = role === 'copy' ? die.chance(0.25) : destination === 'restic repository'
  const home = new TrialHome(isRestic ? 'restic' : 'files')
  fs.mkdirSync(home.at('data', NAME))
  const service = makeService(die, NAME, home.at('data', NAME))
  const root = home.at('backups')
  const primary = isRestic ? resticTamperer(die, root, path.join(root, 'restic')) : archiveTamperer(die, root)
  const copy = role === 'copy' ? copyOnDisk(die, home, destination) : undefined
  await home.open([{settings: {...service.settings, max_age: MAX_AGE}}], {
    retention: RETENTION,
    copies: copy ? [copy.settings] : [],
  })
  let nights = 0
  return {
    source: `${String(service.settings['type'])} service with the backend ${home.backend}`,
    home,
    service,
    copy: copy && COPY,
    tamperer: copy?.tamperer ?? primary,
    async night() {
      home.now += DAY_SECONDS * 1000
      if (nights++ > 0) liveOn(die, service)

      fs.writeFileSync(path.join(service.parts[0]!.path, 'today.bin'), newData(nights))
      home.remember(service)
      return (await home.backUp([service])).get(NAME)!
    },
    lies: (backups) => home.lies(service, backups),
    remove: async () => home.remove(),
  }
}

/** A copy to restic rewrites the archive, and warns if it is not in the format of its guest. */
function guestArchive(type: string, data: string): Buffer {
  const bytes = Buffer.from(data)
  if (type === 'vm') return writeVma([bytes])

  const header = encodeHeader({
    path: '/data',
    type: 'file',
    mode: 0o644,
    uid: 0,
    gid: 0,
    mtime: '1',
    size: bytes.length,
  })
  return Buffer.concat([header, bytes, padding(bytes.length), ARCHIVE_END])
}

function dataInArchive(type: string, archive: Buffer): string {
  if (type === 'vm') return String(readVma(archive).disks[0])
  return execFileSync('tar', ['--extract', '--to-stdout'], {input: archive, encoding: 'utf8'})
}

async function guestSite(die: Dice, destination: DestinationName, role: Role): Promise<Site> {
  const type = die.pick(['lxc', 'vm'])
  const container = {arch: 'amd64', hostname: NAME, memory: 64, rootfs: 'nas:1000/vm-1000-disk-0.raw,size=1G'}
  const fixture = lab(1, (guest) => ({
    ...guest,
    node: NODE,
    ...(type === 'lxc' ? {type, config: container} : {config: {...guest.config, name: NAME}}),
  }))
  const cluster = await startCluster({fixture})
  const {world} = cluster.simulator
  const home = new TrialHome('files')
  const fileOf = (id: string): string => home.at('data', id.replace(/:.*\//, '-'))
  home.program('bin', 'pvesm', `echo "${home.at('data')}/\${2%%:*}-\${2##*/}"`)

  // The simulator has no files, so each new volume gets one before the next request is answered.
  let data = ''
  cluster.intercept = () => {
    const volumes = world.store.of('volumes')
    for (const volume of [...volumes.values()]) {
      if (volume.content !== 'backup' || fs.existsSync(fileOf(volume.volid))) continue

      const archive = execFileSync('zstd', ['-q', '-1'], {input: guestArchive(type, data)})
      fs.writeFileSync(fileOf(volume.volid), archive)
      volumes.update(volumeKey(volume), {size: archive.length, used: archive.length})
    }

    return undefined
  }

  const {settings, tamperer} =
    destination === 'Proxmox storage'
      ? {settings: {name: COPY, storage: 'local'}, tamperer: storageTamperer(cluster, NODE, fileOf)}
      : copyOnDisk(die, home, destination)
  const service = {name: NAME, settings: {name: NAME, vmid: 1000, type, max_age: MAX_AGE}}
  const copies = role === 'copy' ? [settings] : []
  await home.open(
    [service],
    {storage: role === 'copy' ? 'nas' : 'local', retention: RETENTION, copies},
    pveFor(cluster),
  )
  const dataByRun = new Map<string, string>()
  let nights = 0
  return {
    source: `${type} guest`,
    home,
    service,
    copy: role === 'copy' ? COPY : undefined,
    tamperer,
    async night() {
      await cluster.simulator.advance(DAY_SECONDS)
      home.now = world.clock.nowMs()
      data = newData(++nights)
      const complaints = (await home.backUp([service])).get(NAME)!
      home.now = world.clock.nowMs()
      for (const {run} of home.recorded(service)) if (!dataByRun.has(run)) dataByRun.set(run, data)
      return complaints
    },
    async lies(backups) {
      const wrong: string[] = []
      for (const backup of backups) {
        const read = await home.read(service, backup)
        const found = typeof read === 'string' ? read : dataInArchive(type, read)
        if (found !== dataByRun.get(backup.run)) wrong.push(`${backup.id}: ${found.slice(0, 200)}`)
      }

      return wrong
    },
    async remove() {
      home.remove()
      await cluster.stop()
    },
  }
}

function copyOnDisk(die: Dice, home: TrialHome, destination: DestinationName): {settings: object; tamperer: Tamperer} {
  const root = home.at(COPY)
  if (destination === 'archive folder') {
    return {settings: {name: COPY, root, backend: 'files'}, tamperer: archiveTamperer(die, root)}
  }

  putQuickRepository(root)
  const settings = {name: COPY, repository: root, repository_password: QUICK_PASSWORD}
  return {settings, tamperer: resticTamperer(die, root, root)}
}

/** Returns data that no other backup has, so that damage affects one backup only. Its size differs from night to night. */
function newData(night: number): string {
  return randomBytes(60_000 + 1000 * night).toString('base64')
}
