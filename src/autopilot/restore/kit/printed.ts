import {scryptSync} from 'node:crypto'
import {Result} from 'neverthrow'
import type {StorageDefinition} from '../../../domain/storage/definition.js'
import type {Autopilot} from '../../core/autopilot.js'
import {destinationsOf, isEncrypted} from '../../core/settings/target.js'
import {StoredValue} from '../../core/state/stored-value.js'
import {accessTo} from './access.js'

const PRINTED_KITS = new StoredValue<readonly PrintedKit[]>('printed-kits')
/** The fingerprint of the encryption key that a recovery kit gives access to, by storage. */
const PRINTED_KEY = new StoredValue<string>('printed-key')

/** The record of a printed recovery kit. It contains no secrets. */
export interface PrintedKit {
  /**
   * The destination whose address and credentials are printed in the recovery kit. Absent if the kit contains the
   * config file itself.
   */
  readonly destination?: string
  /** Set if the user printed the recovery kit for a specific destination, with `--destination`. */
  readonly isChosen?: true
  /**
   * A digest of each section of the recovery kit, used to detect that it must be reprinted. The digests are separate,
   * so that a section that cannot be read right now can be skipped.
   */
  readonly digests: Readonly<Record<string, string>>
}

/** Returns the records of the printed recovery kits, or undefined if none was ever printed. */
export function printedKits({state}: Autopilot): readonly PrintedKit[] | undefined {
  return PRINTED_KITS.get(state, '')
}

/**
 * Records that a recovery kit was printed, replacing the record of any earlier kit for the same destination. A default
 * kit (no `--destination`) also replaces the previous default kit.
 * @param keys fingerprints of the encryption keys that the kit gives access to, by storage
 */
export function rememberKit(autopilot: Autopilot, kit: PrintedKit, keys: Readonly<Record<string, string>> = {}): void {
  const {state} = autopilot
  const others = (printedKits(autopilot) ?? []).filter(
    ({destination, isChosen}) => destination !== kit.destination && (isChosen ?? kit.isChosen) === true,
  )
  PRINTED_KITS.set(state, '', [...others, kit])
  for (const [storage, fingerprint] of Object.entries(keys)) PRINTED_KEY.set(state, storage, fingerprint)
}

/**
 * Returns the digest of a section of a recovery kit. It uses a slow hash, so that short passwords cannot be guessed
 * from the digest.
 */
export function sectionDigest(section: unknown): string {
  // Leave rclone's access token out of the hash. rclone renews it every hour, which would make the printed recovery kit
  // look outdated.
  const text = JSON.stringify(section ?? '', (_key, value: unknown) =>
    typeof value === 'string' ? value.replaceAll(/^token *=.*$/gm, '') : value,
  )
  return scryptSync(text, 'recovery kit', 32).toString('hex')
}

/**
 * Returns the names of all encrypted destinations, unless the user has printed a recovery kit that unlocks at least
 * one. One is enough, because each stores the passwords of the others.
 */
export async function unprintedPasswords(autopilot: Autopilot): Promise<string[]> {
  const encrypted = destinationsOf(autopilot.settings).filter(({backup}) => isEncrypted(backup))
  return (await printedPasswords(autopilot)).length > 0 ? [] : encrypted.map(({name}) => name)
}

export function printedKey({state}: Autopilot, storage: string): string | undefined {
  return PRINTED_KEY.get(state, storage)
}

export async function printedPasswords(autopilot: Autopilot): Promise<string[]> {
  const encrypted = destinationsOf(autopilot.settings).filter(({backup}) => isEncrypted(backup))
  const names: string[] = []
  for (const {destination: name, digests} of encrypted.length === 0 ? [] : (printedKits(autopilot) ?? [])) {
    const opened = encrypted.filter((destination) => name === undefined || destination.name === name)
    if (opened.length === 0) continue

    const access = Result.combine(
      await Promise.all(opened.map(async (destination) => accessTo(autopilot, destination))),
    )
    if (access.isErr() || sectionDigest(access.value) === digests['access']) names.push(...opened.map(({name}) => name))
  }

  return names
}

/**
 * Returns the names of the storages whose encryption key is not in any recovery kit. Such a key might exist only on the
 * nodes.
 */
export function unprintedKeys({state}: Autopilot, storages: readonly StorageDefinition[]): string[] {
  return storages
    .filter(({options, storage}) => {
      const key = options['encryption-key']
      return key !== undefined && PRINTED_KEY.get(state, storage) !== String(key)
    })
    .map(({storage}) => storage)
}
