import {scryptSync} from 'node:crypto'
import {Result, ResultAsync} from 'neverthrow'
import type {StorageDefinition} from '../../domain/storage/definition.js'
import type {Autopilot} from '../autopilot.js'
import {destinationsOf, isEncrypted} from '../settings/target.js'
import {accessTo, smallText} from './access.js'

/** The state key of the printed kits. Earlier versions stored a digest of the passwords there. */
const PRINTED = 'recovery kit'

/** The record of a printed recovery kit. It contains no secrets. */
export interface PrintedKit {
  /** The destination that the kit leads to. Absent if the kit contains the config itself. */
  readonly destination?: string
  /** Set if the destination was chosen with `--destination`. */
  readonly isChosen?: true
  /**
   * The names of the copy targets in the kit's config. Absent if the kit has no config, or is from an earlier version.
   */
  readonly targets?: readonly string[]
  /**
   * A separate digest for each section of the kit, so that a section that cannot be read right now does not trigger a
   * reminder to reprint.
   */
  readonly digests: Readonly<Record<string, string>>
}

/** Returns the kits that were printed; undefined if there has never been one. */
export function printedKits({state}: Autopilot): readonly PrintedKit[] | undefined {
  const text = state.rootId(PRINTED)
  if (text === undefined) return undefined
  const parsed = Result.fromThrowable((): unknown => JSON.parse(text))().unwrapOr(undefined)
  return Array.isArray(parsed) ? (parsed as PrintedKit[]) : []
}

/**
 * Records a printed kit. It replaces the earlier kit for its destination, and a default kit replaces the earlier default kit.
 * @param keys the fingerprints of the encryption keys that it leads to, by their storage
 */
export function rememberKit(autopilot: Autopilot, kit: PrintedKit, keys: Readonly<Record<string, string>> = {}): void {
  const {state} = autopilot
  const others = (printedKits(autopilot) ?? []).filter(
    ({destination, isChosen}) => destination !== kit.destination && (isChosen ?? kit.isChosen) === true,
  )
  state.setRootId(PRINTED, JSON.stringify([...others, kit]))
  for (const [storage, fingerprint] of Object.entries(keys)) state.setRootId(`${PRINTED} ${storage}`, fingerprint)
}

/** Returns the digest of a section of a kit. The hash is slow, which protects short passwords against guessing. */
export function sectionDigest(section: unknown): string {
  // Ignore rclone's token, because rclone writes a new one to its config file every hour.
  const text = JSON.stringify(section ?? '', (_key, value: unknown) =>
    typeof value === 'string' ? value.replaceAll(/^token *=.*$/gm, '') : value,
  )
  return scryptSync(text, PRINTED, 32).toString('hex')
}

/**
 * Returns the names of the destinations whose passwords cannot be recovered from any printed kit. An encrypted bundle
 * contains all passwords.
 */
export async function unprintedPasswords(autopilot: Autopilot): Promise<string[]> {
  const encrypted = destinationsOf(autopilot.settings).filter(({backup}) => isEncrypted(backup))
  for (const {destination: name, digests} of encrypted.length === 0 ? [] : (printedKits(autopilot) ?? [])) {
    const opened = encrypted.filter((destination) => name === undefined || destination.name === name)
    if (opened.length === 0) continue
    const access = Result.combine(
      await Promise.all(opened.map(async (destination) => accessTo(autopilot, destination))),
    )
    if (access.isErr() || sectionDigest(access.value) === digests['access']) return []
  }

  return encrypted.map(({name}) => name)
}

/**
 * Returns the printed kits that have the current signing key, and are certain to open their destinations with the
 * current settings.
 */
export async function currentKits(autopilot: Autopilot): Promise<PrintedKit[]> {
  const kits: PrintedKit[] = []
  const key = smallText(autopilot.installation.keyFile)?.trim()
  for (const kit of printedKits(autopilot) ?? []) {
    if (kit.digests['key'] !== sectionDigest(key)) continue
    const opened = destinationsOf(autopilot.settings).filter(({backup, name}) =>
      kit.destination === undefined ? isEncrypted(backup) : name === kit.destination,
    )
    const access = await ResultAsync.combine(opened.map((destination) => accessTo(autopilot, destination)))
    if (access.isOk() && sectionDigest(access.value) === kit.digests['access']) kits.push(kit)
  }

  return kits
}

/** Returns the names of the storages whose encryption key is in no recovery kit, so that only the nodes may have it. */
export function unprintedKeys({state}: Autopilot, storages: readonly StorageDefinition[]): string[] {
  return storages.flatMap(({options: {'encryption-key': key}, storage}) =>
    key === undefined || state.rootId(`${PRINTED} ${storage}`) === String(key) ? [] : storage,
  )
}
