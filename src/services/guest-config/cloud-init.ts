import {errAsync, ok, okAsync, type ResultAsync} from 'neverthrow'
import {cloudInitSlot} from '../../domain/device/slots.js'
import {failAsync, failure, type Failure} from '../../domain/failure.js'
import {cloudInitDrive, cloudInitValues, type CloudInitSpec} from '../../domain/guest-config/cloud-init.js'
import type {ConfigValues} from '../../domain/guest-config/config.js'
import {gatewayWarnings} from '../../domain/guest-config/gateway.js'
import {isCloudInitKey} from '../../domain/guest-config/keys.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {homelab, prose} from '../../domain/text/advice.js'
import type {Secret} from '../../domain/text/secret.js'
import {ConfigRepository, type CloudInitPart} from '../../repositories/guest/config.js'
import {ReleaseGate} from '../access/release.js'
import {followingMigration} from '../lookup/follow-guest.js'
import {guestChange, type GuestChange} from '../lookup/guests.js'
import {type NoFields, type Plan, makePlan} from '../operation/plan.js'
import {Service} from '../service.js'
import {ConfigService, hasPendingChange, pendingValues, type ConfigPlan, type PendingValue} from './config.js'

/** The cloud-init settings of a VM. */
interface CloudInitState {
  readonly guest: Guest
  /** Key of the cloud-init drive; absent if the VM has none. */
  readonly drive?: string
  readonly values: ConfigValues
  /** Values that are not on the drive yet. Proxmox VE does not report changed IP addresses. */
  readonly pending: readonly PendingValue[]
}

/** Manages the cloud-init settings of VMs, and the drive that contains them. */
export class CloudInitService extends Service {
  private readonly repository = this.pve.repository(ConfigRepository)
  private readonly configs = this.pve.service(ConfigService)
  private readonly releases = this.pve.service(ReleaseGate)

  show(vm: Guest): ResultAsync<CloudInitState, Failure> {
    return this.configs.read(vm).andThen(({guest, values}) =>
      this.repository.cloudInit(guest).map((fields) => {
        const drive = cloudInitDrive(values)
        return {
          guest,
          ...(drive !== undefined && {drive}),
          values: Object.fromEntries(Object.entries(values).filter(([key]) => isCloudInitKey(key))),
          pending: pendingValues('qemu', fields).filter(hasPendingChange),
        }
      }),
    )
  }

  /** Refuses an empty request, and settings that the server's release does not support. */
  check(spec: CloudInitSpec, password: Secret | undefined): ResultAsync<void, Failure> {
    if (Object.keys(spec).length === 0 && password === undefined) {
      return failAsync('usage', 'nothing to set', {
        hint: 'Use at least one of --user, --ssh-key, --ip, --password-stdin …',
      })
    }

    return spec.upgrade === undefined
      ? okAsync(undefined)
      : this.releases.require('--upgrade', '8.0', 'Omit the option: older releases always upgrade the packages')
  }

  /** Plans a change of a VM's cloud-init settings. Fields of a value that the request does not name are kept. */
  plan(
    vm: Guest,
    spec: CloudInitSpec,
    password: Secret | undefined,
    allowDuplicate = false,
  ): ResultAsync<ConfigPlan, Failure> {
    return this.steps(async function* () {
      const reading = yield* this.configs.read(vm)
      const set = yield* cloudInitValues(spec, reading.values)
      const secrets = password === undefined ? {} : {secrets: {cipassword: password}}
      const plan = yield* this.configs.planFor(reading, {set, ...secrets, allowDuplicate})
      return ok({...plan, warnings: [...plan.warnings, ...gatewayWarnings(reading.values, set)]})
    })
  }

  /** Plans to regenerate the drive from the configuration. A running VM sees it after its next start. */
  planRegeneration(vm: Guest): ResultAsync<Plan<NoFields, GuestChange>, Failure> {
    return this.configs.read(vm).andThen(({guest, values}) =>
      cloudInitDrive(values) === undefined
        ? errAsync(noDrive(guest, values))
        : okAsync(
            makePlan<NoFields, GuestChange>({
              preview: {},
              apply: () =>
                followingMigration(this.cluster, guest, (at) =>
                  this.repository.regenerate(at).map(() => guestChange(at, at.status, true)),
                ),
            }),
          ),
    )
  }

  /** A file of the cloud-init drive, even if the VM has none. */
  dump(vm: Guest, part: CloudInitPart): ResultAsync<string, Failure> {
    return followingMigration(this.cluster, vm, (at) => this.repository.dump(at, part))
  }
}

function noDrive(vm: Guest, config: ConfigValues): Failure {
  const slot = cloudInitSlot(config).unwrapOr('SLOT')
  return failure('refused', `${guestLabel(vm)} has no cloud-init drive`, {
    hint: prose`To add one: ${homelab`proxmox vm config set ${vm.name ?? vm.vmid} ${slot}=STORAGE:cloudinit`}`,
    details: {vmid: vm.vmid, reason: 'no-cloud-init-drive'},
  })
}
