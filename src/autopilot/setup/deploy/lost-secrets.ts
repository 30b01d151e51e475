/** A container that was restored without its volume has no secrets, and only a copy of its config that lacks them. */

import fs from 'node:fs'
import path from 'node:path'
import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {isMap, isSeq, parseAllDocuments, parseDocument} from 'yaml'
import {AUTOPILOT_FILE} from '../../../config/autopilot-files.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {formatTime} from '../../../domain/time/format.js'
import {recoveryFolder, SIGNING_KEY} from '../../config/load.js'
import {PRIMARY} from '../../core/settings/target.js'
import {CONFIG_FILE} from '../../restore/bundle/mappings.js'
import {strippedSettings, type ConfigFile} from '../../restore/bundle/portable-config.js'
import type {KitContent} from '../../restore/kit/file.js'
import {accessesIn, isLoginOf, readFirstBundle} from '../../restore/recover/kit-access.js'
import type {RecoveryHost} from '../../restore/recover/read-bundle.js'
import {adaptConfig, installSsh, resticConfig} from '../../restore/recover/working-config.js'
import {isSettingsFile, LEFT_OUT} from './files.js'

/** What the owner offers in place of the secrets that a container has lost. */
export interface Rescue {
  readonly host: RecoveryHost
  readonly kit: KitContent | undefined
  /** True to go on without the signing key, or without a recovery bundle that cannot be read. */
  readonly allowsMissing: boolean
}

export interface RescuedConfig {
  readonly files: readonly ConfigFile[]
  /** Says where the config comes from, for the plan. */
  readonly origin: string
  /** The settings and files that the config has lost, apart from the secret files that it still names. */
  readonly lacks: readonly string[]
}

export const NEW_SIGNING_KEY = 'the key that signed your backups is missing, so earlier file backups count as unsigned'

/** Fails with `refused` unless the kit has the signing key, or the owner does without it. */
export function checkSigningKey({allowsMissing, kit}: Rescue): Result<void, Failure> {
  if (kit?.signing_key !== undefined || allowsMissing) return ok()
  return fail('refused', 'the container has lost its secrets, and the key that signed your backups is missing', {
    hint: 'Save your recovery kit as kit.yaml, and add --kit kit.yaml. Without a kit, add --allow-missing: your earlier file backups then count as unsigned',
  })
}

/**
 * Returns the most complete config: that of an encrypted bundle, that of the kit, or else the container's copy with the
 * kit's passwords. All of them come from the container, so none is checked yet. Fails like `checkSigningKey`, or if a
 * bundle that has the secrets cannot be read.
 * @param copy the files on the container's root disk
 */
export function rescueConfig(rescue: Rescue, copy: readonly ConfigFile[]): ResultAsync<RescuedConfig, Failure> {
  const {kit = {}} = rescue
  return safeTry(async function* () {
    yield* checkSigningKey(rescue)
    const printed = Object.entries(kit.config ?? {}).map(([name, text]) => ({path: name, text}))
    const bundled = await bundledConfig(rescue, kit)
    if (bundled.isErr() && printed.length === 0 && !rescue.allowsMissing) {
      return fail(bundled.error.kind, `cannot read the secrets from the recovery bundle: ${bundled.error.message}`, {
        hint: 'Fix that, and run the same command again. To go on with only the passwords of the kit, add --allow-missing',
      })
    }

    const inKit = printed.length === 0 ? undefined : {files: printed, origin: 'the recovery kit', lacks: []}
    const complete = bundled.unwrapOr(undefined) ?? inKit
    if (complete === undefined) return ok(withKitLogins(kit, copy))

    const plugins = copy.filter(({path: name}) => name.startsWith('plugins.d/'))
    const isSame = comparable(complete.files) === comparable(copy)
    const origin = isSame ? complete.origin : `${complete.origin}, whose settings DIFFER from those in the container`
    return ok({...complete, files: [...plugins, ...complete.files], origin})
  })
}

/** Undefined if the kit opens no encrypted destination that this machine could reach. */
function bundledConfig({host}: Rescue, kit: KitContent): ResultAsync<RescuedConfig | undefined, Failure> {
  const {environment} = host
  const accesses = accessesIn(kit).filter(
    ({folder = '', password, repository = folder}) =>
      password !== undefined && (!repository.startsWith('/') || fs.existsSync(repository)),
  )
  return safeTry(async function* () {
    if (accesses.length === 0) return ok(undefined)

    const removeSsh = yield* installSsh(kit, environment)
    const keys = kit.signing_key === undefined ? [] : [{path: SIGNING_KEY, text: `${kit.signing_key}\n`}]
    const read = await readFirstBundle(host, path.join(recoveryFolder(environment), 'adoption'), accesses, keys)
    if (read.isErr()) yield* removeSsh()

    const {index, time} = (yield* read).stored
    // Only a bundle with secrets has the key.
    if (index.signingKey === undefined) return ok(undefined)

    const origin = `the recovery bundle of ${formatTime(time)} in ${index.destination}`
    const lacks = index.lacks.filter((lack) => lack.startsWith('the file '))
    return ok({files: index.config.map(CONFIG_FILE.fromStored), origin, lacks})
  })
}

/** Each login comes with the kit's address, so a forged copy cannot send a password to another server. */
function withKitLogins(kit: KitContent, copy: readonly ConfigFile[]): RescuedConfig {
  const main = parseDocument(copy.find(({path: name}) => name === AUTOPILOT_FILE)?.text ?? '')
  const copies = main.getIn(['backup', 'copies']) ?? main.getIn(['global', 'backup', 'copies'])
  const names = [PRIMARY, ...(isSeq(copies) ? copies.items : []).map((entry) => isMap(entry) && entry.get('name'))]
  const logins = names.flatMap((name, position) => {
    const access = accessesIn(kit).find(({destination, password}) => destination === name && password !== undefined)
    return access === undefined ? [] : [{...resticConfig(access, `kit-${position}`), position}]
  })
  const leftOut = (copy.find(({path: name}) => name === LEFT_OUT)?.text ?? '').split('\n').filter(Boolean)
  return {
    files: adaptConfig(copy, undefined, logins),
    origin: "the container's copy without secrets",
    lacks: leftOut.filter((lack) => !logins.some(({position}) => isLoginOf(position, lack))),
  }
}

/** Returns the settings of a config, without those that differ between its copies. */
function comparable(files: readonly ConfigFile[]): string {
  const settings = files.filter(({path: name}) => isSettingsFile(name))
  const values = strippedSettings(settings.toSorted((a, b) => a.path.localeCompare(b.path, 'en'))).files.map(({text}) =>
    parseAllDocuments(text).map((document): unknown => document.toJSON()),
  )
  return JSON.stringify(values, (key, value: unknown) => (/_file$|^hypervisor$/.test(key) ? undefined : value))
}
