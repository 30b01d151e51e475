import {createHash} from 'node:crypto'
import os from 'node:os'
import {ok, ResultAsync, safeTry} from 'neverthrow'
import {AUTOPILOT_FILE} from '../../../config/autopilot-files.js'
import type {ContextSettings} from '../../../config/configuration.js'
import type {AppEnvironment} from '../../../config/locations.js'
import {ignoreRuleText} from '../../../domain/audit/ignore.js'
import {OMISSION_CODES} from '../../../domain/audit/omissions.js'
import {DEPLOYED_TAG} from '../../../domain/backup/autopilot-disk.js'
import {withoutNotes} from '../../../domain/backup/saved-config.js'
import {defined} from '../../../domain/defined.js'
import {failure, type Failure} from '../../../domain/failure.js'
import {Inventory} from '../../../services/lookup/inventory.js'
import {exportFiles} from '../../../services/resource/stored-export.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {BundleContent} from '../../core/drivers/source.js'
import type {DestinationSettings} from '../../core/settings/settings.js'
import {isEncrypted} from '../../core/settings/target.js'
import {signingKeyOf} from '../../destinations/signing.js'
import {gapsIn, readCluster, tarOfTexts} from '../../platforms/proxmox/cluster-export.js'
import {smallText} from '../kit/access.js'
import {BUNDLE_FOLDER, BUNDLE_INDEX, type BundleIndex} from './bundle-index.js'
import {bundledGuests} from './guests.js'
import {CONFIG_FILE, NODE_FILE, SSH, STORAGE} from './mappings.js'
import {readNodeFiles, withoutSecrets} from './node-files.js'
import {portableConfig, type PortableConfig} from './portable-config.js'
import {backupStorages, withStorageSecrets} from './storages.js'

const MAX_AGE_MS = 300_000

/** Caches cluster reads across the destinations of one run, because a cluster export takes hundreds of requests. */
class RecentReads {
  readonly #reads = new Map<string, {readonly at: number; readonly value: unknown}>()

  constructor(private readonly autopilot: Autopilot) {}

  once<T>(key: string, read: () => T): T {
    const now = this.autopilot.timing.now()
    const known = this.#reads.get(key)
    if (known !== undefined && Math.abs(now - known.at) < MAX_AGE_MS) return known.value as T

    const value = read()
    this.#reads.set(key, {at: now, value})
    return value
  }
}

/** Like `portableConfig`, but fails with `config-invalid` instead of throwing. */
export function readConfig(
  {settings, signal}: Autopilot,
  environment: AppEnvironment,
  withSecrets: boolean,
): ResultAsync<PortableConfig, Failure> {
  // Reading secrets can run commands from the config file, such as `password_command`. So use only the version of the
  // file that the user has approved.
  return (settings.approved?.locate() ?? ok(settings.file)).asyncAndThen((main) =>
    ResultAsync.fromPromise(portableConfig(settings, environment, {main, signal, withSecrets}), (error) =>
      failure(
        'config-invalid',
        `cannot read ${settings.file} (${(error as NodeJS.ErrnoException).code ?? 'invalid YAML'})`,
      ),
    ),
  )
}

/**
 * Returns the backup signing key as text. Can generate the key, so that a recovery kit made before the first backup
 * includes it.
 */
export function signingKeyText(autopilot: Autopilot, create: boolean): string | undefined {
  return signingKeyOf(autopilot, create) && smallText(autopilot.installation.keyFile)?.trim()
}

/**
 * Collects the recovery bundle (the configuration needed after a disaster) for a destination. Secrets are included only
 * if the destination is encrypted. Fails if the cluster's configuration cannot be exported, so that an incomplete
 * bundle never replaces a complete one.
 */
export function collectBundle(
  autopilot: Autopilot,
  destination: DestinationSettings,
  environment: AppEnvironment,
  context: ContextSettings | undefined,
): ResultAsync<BundleContent, Failure> {
  const withSecrets = isEncrypted(destination.backup)
  const reads = autopilot.part(RecentReads)
  return safeTry(async function* () {
    const hasCluster = autopilot.settings.monitoring.cluster
    const exported = hasCluster ? yield* reads.once('export', () => readCluster(autopilot)) : undefined
    const config = yield* reads.once(`config ${withSecrets}`, () => readConfig(autopilot, environment, withSecrets))
    const definitions = hasCluster ? await reads.once('storages', () => backupStorages(autopilot)).unwrapOr([]) : []
    const {missing, storages} =
      withSecrets && definitions.length > 0
        ? await reads.once('storage secrets', () => withStorageSecrets(autopilot, definitions))
        : {storages: definitions, missing: []}
    const hasNodeFiles = hasCluster && autopilot.settings.hasSystemFiles === true
    const nodes = hasNodeFiles ? await reads.once('nodes', () => readNodeFiles(autopilot)) : {files: [], gaps: []}
    const {identityFile: _, ...ssh} = context?.ssh ?? {}
    const ignored = (await autopilot.installation.auditIgnore?.()) ?? []
    const nodeFiles = withSecrets ? nodes.files : withoutSecrets(nodes.files)
    // An export in the state folder does not leave this machine.
    const withNotes =
      withSecrets || (destination.isPrimary === true && autopilot.settings.clusterExport?.primary !== undefined)
    const guests = yield* bundledGuests(autopilot)
    const index: BundleIndex = {
      version: 1,
      destination: destination.name,
      config: config.files.map(CONFIG_FILE.toStored),
      home: environment.home,
      guests: withNotes ? guests : guests.map((guest) => ({...guest, savedConfig: withoutNotes(guest.savedConfig)})),
      auditIgnore: ignored.filter(({code}) => OMISSION_CODES.has(code)).map((rule) => ignoreRuleText(rule)),
      storages: storages.map(STORAGE.toStored),
      nodeFiles: nodeFiles.map(NODE_FILE.toStored),
      lacks: [...config.lacks, ...missing, ...nodes.gaps.map(({name}) => `the ${name}`)],
      ...defined({
        signingKey: withSecrets ? signingKeyText(autopilot, true) : undefined,
        context:
          hasCluster && context !== undefined ? {endpoints: [...context.endpoints], ssh: SSH.toStored(ssh)} : undefined,
        deployment: hasCluster ? await reads.once('deployment', () => deploymentOf(autopilot)) : undefined,
      }),
    }
    const files = new Map([
      ...(exported === undefined ? [] : exportFiles(exported, !withNotes)),
      [BUNDLE_INDEX, `${JSON.stringify(index, undefined, 2)}\n`],
      // Add a copy of the config file at an obvious path, for users who unpack the recovery bundle by hand.
      [`${BUNDLE_FOLDER}/${AUTOPILOT_FILE}`, config.files.find(({path}) => path === AUTOPILOT_FILE)?.text ?? ''],
    ])
    const existing = hasCluster ? yield* reads.once('vmids', () => existingVmids(autopilot)) : []
    const bundled = index.guests
      .map(({vmid}) => vmid)
      .filter((vmid) => existing.includes(vmid) && vmid !== index.deployment?.vmid)
    return ok({
      vmids: {existing, bundled},
      payload: {stream: tarOfTexts(files, autopilot.timing.now())},
      digest: createHash('sha256')
        .update(JSON.stringify([...files]))
        .digest('hex'),
      gaps: exported === undefined ? [] : [...gapsIn(exported), ...nodes.gaps],
    })
  })
}

function existingVmids(autopilot: Autopilot): ResultAsync<number[], Failure> {
  return new ResultAsync(autopilot.cluster())
    .andThen((pve) => pve.repository(Inventory).current({}))
    .map(({guests}) => guests.map(({vmid}) => vmid))
}

/** Returns the deployment that this process runs in; undefined outside a container created by `deploy`. */
async function deploymentOf(autopilot: Autopilot): Promise<BundleIndex['deployment']> {
  const {guests} = await new ResultAsync(autopilot.cluster())
    .andThen((pve) => pve.repository(Inventory).resources('vm'))
    .unwrapOr({guests: []})
  const own = guests.find(
    ({name, tags, type}) => type === 'lxc' && name === os.hostname() && tags.includes(DEPLOYED_TAG),
  )
  return own && {vmid: own.vmid, node: own.node}
}
