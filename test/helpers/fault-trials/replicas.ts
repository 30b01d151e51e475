import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import type {Backup} from '../../../src/autopilot/core/state/catalog-records.js'
import {volumeKey, type VolumeRecord} from '../../../src/simulator/kernel/state.js'
import {QUICK_PASSWORD} from '../backup/copy-lab.js'
import type {Dice} from '../placement/random-clusters.js'
import type {TestCluster} from '../proxmox/cluster.js'
import {changeByte} from './faults.js'
import {filesOf} from './services.js'

type Undo = () => void

/** Changes the replicas at one destination behind the autopilot's back. */
export interface Tamperer {
  truncate(backup: Backup): Undo
  flipBit(backup: Backup, mtime: 'changed' | 'kept'): void
  /** Overwrites the data of a replica with that of another one. */
  replace(backup: Backup, other: Backup): void
  /** Attributes a replica to another service. */
  forge(backup: Backup): void
  /** Changes metadata that says nothing about the contents. */
  touch(backup: Backup): void
  delete(backup: Backup): void
  /** Returns a function that connects the destination again. */
  disconnect(): Promise<() => unknown>
}

export function archiveTamperer(die: Dice, root: string): Tamperer {
  const filesOfBackup = ({id, service}: Backup): string[] =>
    filesOf(path.join(root, service)).filter((file) => path.basename(file).startsWith(`${id}.`))
  return {
    ...fileTamperer(die, root, (backup) =>
      filesOfBackup(backup).find((file) => /\.(?:tar|vma)(?:\.\w+)?$/.test(file))!,
    ),
    forge({id, service}) {
      const file = path.join(root, service, `${id}.json`)
      overwrite(file, JSON.stringify({...JSON.parse(fs.readFileSync(file, 'utf8')), service: 'other'}))
    },
    delete(backup) {
      for (const file of filesOfBackup(backup)) fs.rmSync(file)
    },
  }
}

/**
 * Every backup must add a pack with new data that is larger than its directories.
 * @param root the folder that is mounted
 */
export function resticTamperer(die: Dice, root: string, repository: string): Tamperer {
  const snapshotFile = ({id}: Backup): string => path.join(repository, 'snapshots', id)
  const writtenAt = (file: string): number => fs.statSync(file).mtimeMs
  const packOf = (backup: Backup): string => {
    const end = writtenAt(snapshotFile(backup))
    const earlier = filesOf(path.join(repository, 'snapshots')).filter((file) => writtenAt(file) < end)
    const start = Math.max(0, ...earlier.map((file) => writtenAt(file)))
    const packs = filesOf(path.join(repository, 'data')).filter(
      (file) => writtenAt(file) > start && writtenAt(file) <= end,
    )
    return packs.sort((a, b) => fs.statSync(b).size - fs.statSync(a).size)[0]!
  }

  return {
    ...fileTamperer(die, root, packOf),
    forge({id, service}) {
      const env = {PATH: process.env['PATH'], RESTIC_REPOSITORY: repository, RESTIC_PASSWORD: QUICK_PASSWORD}
      const tags = ['--remove', `service=${service}`, '--add', 'service=other']
      execFileSync('restic', ['tag', '--no-cache', ...tags, id], {env, stdio: 'pipe'})
    },
    delete: (backup) => fs.rmSync(snapshotFile(backup)),
  }
}

/**
 * @param node the node whose local storage has the replicas
 * @param fileOf returns the file with the data of a volume
 */
export function storageTamperer({simulator}: TestCluster, node: string, fileOf: (id: string) => string): Tamperer {
  const volumes = simulator.world.store.of('volumes')
  const volumeOf = ({id}: Backup): VolumeRecord => [...volumes.values()].find(({volid}) => volid === id)!
  const change = (backup: Backup, changes: Partial<VolumeRecord>): void =>
    void volumes.update(volumeKey(volumeOf(backup)), changes)
  const write = (backup: Backup, data: Buffer): void => {
    fs.writeFileSync(fileOf(backup.id), data)
    change(backup, {size: data.length, used: data.length})
  }

  return {
    truncate(backup) {
      const data = fs.readFileSync(fileOf(backup.id))
      write(backup, data.subarray(0, data.length / 2))
      return () => write(backup, data)
    },
    flipBit() {
      throw new Error('the API cannot read a guest archive')
    },
    replace: (backup, other) => write(backup, fs.readFileSync(fileOf(other.id))),
    forge: (backup) => change(backup, {notes: volumeOf(backup).notes!.replace(` ${backup.service})`, ' other)')}),
    touch: (backup) => change(backup, {notes: `${volumeOf(backup).notes} (before the upgrade)`}),
    delete: (backup) => void volumes.delete(volumeKey(volumeOf(backup))),
    async disconnect() {
      await simulator.faults.add({kind: 'node-offline', node})
      return () => simulator.faults.add({kind: 'node-online', node})
    },
  }
}

function fileTamperer(die: Dice, root: string, dataOf: (backup: Backup) => string): Omit<Tamperer, 'delete' | 'forge'> {
  return {
    truncate(backup) {
      const file = dataOf(backup)
      const data = fs.readFileSync(file)
      overwrite(file, data.subarray(0, die.between(0, data.length - 1)))
      return () => overwrite(file, data)
    },
    flipBit(backup, mtime) {
      const file = dataOf(backup)
      const {mtimeNs} = fs.statSync(file, {bigint: true})
      changeByte(die, file)
      // `fs.utimesSync` would round the nanoseconds.
      const time = `@${mtimeNs / 10n ** 9n}.${String(mtimeNs % 10n ** 9n).padStart(9, '0')}`
      if (mtime === 'kept') execFileSync('touch', ['-d', time, file])
    },
    replace: (backup, other) => overwrite(dataOf(backup), fs.readFileSync(dataOf(other))),
    touch: (backup) => fs.utimesSync(dataOf(backup), new Date(), new Date()),
    async disconnect() {
      // An unmounted disk leaves its empty mount point behind.
      fs.renameSync(root, `${root}.unmounted`)
      fs.mkdirSync(root)
      return () => {
        fs.rmdirSync(root)
        fs.renameSync(`${root}.unmounted`, root)
      }
    },
  }
}

function overwrite(file: string, data: Buffer | string): void {
  // The autopilot may have moved a damaged pack away.
  if (fs.existsSync(file)) fs.chmodSync(file, 0o600)

  fs.writeFileSync(file, data)
}
