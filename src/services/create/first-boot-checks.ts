import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {hasPrivilege} from '../../domain/access/permissions.js'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {fail, type Failure} from '../../domain/failure.js'
import type {SeedRequest} from '../../domain/guest-config/seed.js'
import {defaultFileStorage} from '../../domain/storage/choose.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {AccessRepository} from '../../repositories/access/access.js'
import type {Pve} from '../../repositories/pve.js'
import {compareReleases, ReleaseGate} from '../access/release.js'
import {storagesForContent} from '../file/place.js'

/** The first uploads a seed image, and the second deletes it. */
const STORAGE_PRIVILEGES = ['Datastore.AllocateTemplate', 'Datastore.Allocate']
/** Without VM.Config.Cloudinit, Proxmox VE would put asterisks into the seed instead of the password. */
const VM_PRIVILEGES = ['VM.Config.CDROM', 'VM.Config.Cloudinit', 'VM.Config.Disk', 'VM.Config.Options', 'VM.PowerMgmt']

/** A VM that does not exist yet. */
interface PlannedVm {
  readonly vmid: number
  readonly node: string
  readonly pool: string | undefined
  /** Its options, including those of its template. */
  readonly config: Readonly<Record<string, unknown>>
}

/**
 * Checks with GET requests that a VM can boot from a seed image. Fails with `usage` if the VM would ignore the image,
 * with `permission`, and with `refused` if its node has no storage for ISO images.
 */
export function checkFirstBoot(
  pve: Pve,
  seed: SeedRequest,
  vm: PlannedVm,
  resources: ClusterResources,
): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    yield* checkConfig(vm)
    yield* seedStorage(pve, seed, vm.node, resources)
    const permissions = yield* pve.repository(AccessRepository).permissions()
    const release = yield* pve.service(ReleaseGate).release()
    const exec = compareReleases(release, '9.0') >= 0 ? 'VM.GuestAgent.Unrestricted' : 'VM.Monitor'
    const needed = seed.installsAgent ? [...VM_PRIVILEGES, exec] : VM_PRIVILEGES
    const paths = [`/vms/${vm.vmid}`, ...(vm.pool === undefined ? [] : [`/pool/${vm.pool}`])]
    const missing = needed.filter((privilege) => !paths.some((path) => hasPrivilege(permissions, path, privilege)))
    return missing.length === 0 ? ok() : missingPrivileges(seed, missing, '/vms')
  })
}

/** Chooses a storage on which this login may both upload and delete the seed image. Fails like `checkFirstBoot`. */
export function seedStorage(
  pve: Pve,
  seed: SeedRequest,
  node: string,
  resources: ClusterResources,
): ResultAsync<string, Failure> {
  return safeTry(async function* () {
    const storages = storagesForContent('iso', resources, {node})
    const usual = defaultFileStorage(storages)?.storage
    if (usual === undefined) {
      return fail('refused', `${describePurpose(seed)} needs a storage for ISO images on ${node}`, {
        hint: prose`Add the content type "iso" to a directory storage. See: ${homelab`proxmox storage list`}`,
        details: {node},
      })
    }

    const permissions = yield* pve.repository(AccessRepository).permissions()
    const missingOn = (storage: string) =>
      STORAGE_PRIVILEGES.filter((privilege) => !hasPrivilege(permissions, `/storage/${storage}`, privilege))
    const chosen = defaultFileStorage(storages.filter(({storage}) => missingOn(storage).length === 0))
    return chosen === undefined ? missingPrivileges(seed, missingOn(usual), `/storage/${usual}`) : ok(chosen.storage)
  })
}

function checkConfig({config: {cicustom, citype = 'nocloud', ostype}}: PlannedVm): Result<void, Failure> {
  const refuse = (what: string, hint: string) =>
    fail('usage', `--user-data cannot be used with ${what}`, {hint, details: {field: 'user-data'}})
  // The API cannot read snippets, so the seed would silently drop them.
  if (cicustom !== undefined) {
    return refuse(
      `cicustom (${String(cicustom)})`,
      'Omit --user-data, or use neither --cicustom nor a template that sets it',
    )
  }

  if (String(ostype).startsWith('w')) return refuse('a Windows guest', 'Use a snippet instead: --cicustom user=VOLUME')
  return citype === 'nocloud' ? ok() : refuse(`the cloud-init format ${String(citype)}`, 'Add --set citype=nocloud')
}

function missingPrivileges(seed: SeedRequest, privileges: readonly string[], path: string): Result<never, Failure> {
  const command = seed.isTemplate ? 'template build' : 'vm create --user-data'
  return fail('permission', `${describePurpose(seed)} needs ${privileges.join(', ')} on ${path}`, {
    hint: prose`To see the commands that grant this: ${homelab`auth role ${command}`}`,
    details: {path, privileges},
  })
}

function describePurpose({userData}: SeedRequest): string {
  return userData === undefined ? 'installing the guest agent' : '--user-data'
}
