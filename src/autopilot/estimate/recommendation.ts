import {formatSize} from '../../domain/text/size.js'
import type {StorageUse} from '../catalog/forecast.js'

/** The ways to store backups: `files` and `restic` for files, `vzdump` and `pbs` for guests. */
export const METHODS = ['files', 'restic', 'vzdump', 'pbs'] as const
export type Method = (typeof METHODS)[number]

/** Formats the space that backups need now and the space that they will grow to, for example `1 GiB → 9 GiB`. */
export function useText(use: StorageUse | undefined): string {
  return use === undefined ? '' : `${formatSize(use.nowBytes)} → ${formatSize(use.fullBytes)}`
}

export type Methods = {readonly [method in Method]?: StorageUse}

export interface Recommendation {
  readonly files?: 'files' | 'restic'
  readonly guests?: 'pbs' | 'vzdump'
  readonly text: string
}

/**
 * restic and Proxmox Backup Server are recommended only if they need less than this fraction of the space that archives
 * need. Otherwise archives are preferred, because they are simpler.
 */
const WORTH_SAVING = 0.7

/**
 * Recommends a storage method for file backups and one for guest backups.
 * @param disk the disk for file backups, and the space available on it
 * @param used methods that are already configured
 */
export function recommend(
  {files, pbs, restic, vzdump}: Methods,
  disk?: {readonly path: string; readonly bytes: number},
  used: readonly (Method | undefined)[] = [],
): Recommendation | undefined {
  const forFiles = files && restic && choose(files.fullBytes, restic.fullBytes, disk?.bytes)
  const forGuests = vzdump && pbs && choose(vzdump.fullBytes, pbs.fullBytes)
  const texts = [
    forFiles && fileText(forFiles, [files.fullBytes, restic.fullBytes], disk, used.includes('restic')),
    forGuests && guestText(forGuests, [vzdump.fullBytes, pbs.fullBytes], used.includes('pbs')),
  ].filter((text) => text !== undefined)
  if (texts.length === 0) return undefined
  return {
    ...(forFiles && {files: forFiles === 'archives' ? 'files' : 'restic'}),
    ...(forGuests && {guests: forGuests === 'archives' ? 'vzdump' : 'pbs'}),
    text: texts.join('\n'),
  }
}

type Choice = 'archives' | 'chunks'

function choose(archives: number, chunks: number, available = Number.POSITIVE_INFINITY): Choice {
  return chunks < archives * WORTH_SAVING || (archives > available && chunks < archives) ? 'chunks' : 'archives'
}

function fileText(
  choice: Choice,
  [archives, chunks]: readonly [number, number],
  disk: {readonly path: string; readonly bytes: number} | undefined,
  isUsed: boolean,
): string {
  const neededBytes = choice === 'chunks' ? chunks : archives
  const evenWithRestic = choice === 'chunks' && !isUsed ? 'even with restic, ' : ''
  if (disk !== undefined && neededBytes > disk.bytes)
    return `Keep fewer backups of files or use a larger disk: ${evenWithRestic}the backups need ${formatSize(neededBytes)}, but ${disk.path} has only ${formatSize(disk.bytes)} available.`
  const spaceNote = disk === undefined ? '' : `; ${disk.path} has ${formatSize(disk.bytes)} available`
  return choice === 'chunks'
    ? `${isUsed ? 'Keep' : 'Use'} restic for files: backups need ${formatSize(chunks)}, compared with ${formatSize(archives)} as tar archives${spaceNote}.`
    : `Use tar archives for files: restic would save little space, and archives can be read on any machine${spaceNote}.`
}

function guestText(choice: Choice, [archives, chunks]: readonly [number, number], isUsed: boolean): string {
  const advice = isUsed ? 'Keep the Proxmox Backup Server for guests' : 'Use a Proxmox Backup Server for guests'
  return choice === 'chunks'
    ? `${advice}: backups need about ${formatSize(chunks)}, compared with ${formatSize(archives)} as vzdump archives.`
    : 'Use vzdump for guests: a Proxmox Backup Server would save little space.'
}
