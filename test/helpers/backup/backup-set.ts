/**
 * The backup sets in test/fixtures/backup-sets, which released versions have written. scripts/release/backup-set.mjs
 * makes a set, and test/system/backup-sets.test.ts restores each one.
 */

import {execFileSync} from 'node:child_process'
import {createHash} from 'node:crypto'
import {fileURLToPath} from 'node:url'
import {readVma} from './vma.js'

/** Has one folder for each set, named after the version that wrote it. */
export const SETS_FOLDER = fileURLToPath(new URL('../../fixtures/backup-sets', import.meta.url))

/** The contents of a set's `expected.json`. */
export interface BackupSet {
  /** The folder in which the set was made. The services were in its `data`, and the destinations in its `backups`. */
  readonly root: string
  /** The output of `describeTree` for the original files, by service. */
  readonly trees: Readonly<Record<string, readonly string[]>>
  /** The database of the Compose project: the ID of its image, a query, and the original output of that query. */
  readonly database: {readonly service: string; readonly imageId: string; readonly query: string; readonly rows: string}
  /** The original VM, with the output of `diskChecksums`. */
  readonly guest: {readonly service: string; readonly disks: readonly string[]}
  readonly destinations: readonly SetDestination[]
}

/** One destination in a set's `backups.tar.gz`. Its recovery kit is `kits/FOLDER.yaml`. */
export interface SetDestination {
  readonly folder: string
  /** The destination's name in the config file. Absent for a primary destination. */
  readonly copy?: string
  /** The password of a restic repository. Absent for a folder of archives. */
  readonly password?: string
  /** The backups there, as the released version has listed them. */
  readonly backups: readonly ListedBackup[]
}

/** The fields of `backup list` that come from a backup's receipt. */
export interface ListedBackup {
  readonly service: string
  readonly id: string
  readonly run: string
  readonly createdAt: string
  readonly sizeBytes: number
  readonly notes?: string
  readonly isProtected: boolean
}

/** Reduces an entry of `backup list --json` to the fields that a set records. */
export function receiptFields(listed: Omit<ListedBackup, 'isProtected'> & {heldBy?: string[]}): ListedBackup {
  const {createdAt, heldBy = [], id, notes, run, service, sizeBytes} = listed
  const isProtected = heldBy.includes('protected')
  return {service, id, run, createdAt, sizeBytes, ...(notes !== undefined && {notes}), isProtected}
}

const DESCRIBE_TREE = String.raw`export LC_ALL=C
  find . -printf '%p: type %y, mode %m, owner %U:%G, modified %T@\n'
  find . -type l -printf '%p: points to %l\n'
  find . -type f -printf '%p: %s bytes, %n names, sha256 ' -exec sh -c 'sha256sum <"$0" | cut -c-64' {} ';'
  find . ! -type l -exec sh -c 'getfattr -d -m "^(user|system)\." -e hex "$0" | sed -n "/=/s|^|$0: |p"' {} ';'`

/** Returns sorted lines with the contents and metadata of all files in a folder, including their attributes and ACLs. */
export function describeTree(folder: string): string[] {
  const text = execFileSync('sh', ['-ec', DESCRIBE_TREE], {cwd: folder, encoding: 'utf8'})
  return text.trimEnd().split('\n').sort()
}

/** Returns the SHA-256 of each disk in an uncompressed VMA archive. */
export function diskChecksums(archive: Buffer): string[] {
  return readVma(archive).disks.map((disk) => createHash('sha256').update(disk).digest('hex'))
}
