import {errAsync, ok, okAsync, type ResultAsync} from 'neverthrow'
import {creationOn} from '../../domain/create/defaults.js'
import {failure, type Failure} from '../../domain/failure.js'
import {isDiskKey} from '../../domain/guest-config/keys.js'
import {withoutRootOptions, type RootOptions} from '../../domain/guest-config/root-options.js'
import {guestNoun} from '../../domain/guest.js'
import {isFalseWord} from '../../domain/text/property-string.js'
import type {Pve} from '../../repositories/pve.js'
import {checkAsRoot, fileRefusal, rootKeys, rootNote, rootRefusal, privilegedRefusal} from '../guest-config/as-root.js'
import type {SetupSteps} from './finish.js'
import type {NumberedGuest} from './kind.js'
import type {GuestCreateRequest} from './request.js'

/**
 * Plans to set a guest's root-only options over SSH, between its creation and its start. The API login still creates
 * the guest, so the server checks all other options. Fails like `untrustedSource` and `checkAsRoot`, or with
 * `privilegedRefusal`.
 */
export function planRootOptions(pve: Pve, guest: NumberedGuest): ResultAsync<NumberedGuest, Failure> {
  const {creation, firstVmid, node, request, rootOptions = {}, type} = guest
  const {layers, rootLogin, ssh} = request
  const change = {guest: {node, type, vmid: firstVmid}, set: rootOptions, pool: creationOn(node, layers).pool}
  const keys = rootKeys(change)
  const isPrivileged = creation.kind === 'create' && isFalseWord(creation.parameters['unprivileged'])
  if (isPrivileged && request.refuseRootOptions) return errAsync(privilegedRefusal())
  if (keys.length === 0) return okAsync(guest)
  if (!rootLogin && ssh === undefined) return errAsync(rootRefusal(change, 'this command does not use SSH'))

  const refusal = untrustedSource(request, keys)
  if (refusal !== undefined) return errAsync(refusal)
  if (ssh === undefined) return okAsync(guest)

  const early = creation.kind === 'create' ? keys.find(isNeededAtCreation) : undefined
  if (early !== undefined) {
    return errAsync(rootRefusal(change, `${early} of a new ${guestNoun(type)} cannot be set over SSH`))
  }

  return checkAsRoot(pve, ssh, change).map(() => {
    const noted = {...guest, notes: [...(guest.notes ?? []), rootNote(change)]}
    // A clone gets all its options after the creation anyway.
    if (creation.kind === 'clone') return noted

    // Without nesting, the creation task warns about systemd.
    const keepsNesting =
      creation.parameters['unprivileged'] === true && /\bnesting=1/.test(rootOptions['features'] ?? '')
    const parameters = {
      ...withoutRootOptions(creation.parameters, rootOptions),
      ...(keepsNesting && {features: 'nesting=1'}),
    }
    return {
      ...noted,
      creation: {...creation, parameters},
      setup: laterRootSteps(rootOptions, guest.setup),
      after: [...guest.after, `set ${keys.join(', ')}`],
    }
  })
}

/** A `permission` failure if the author of a file could have chosen these root-only options, whatever the login. */
export function untrustedSource(
  {layers, refuseRootOptions}: GuestCreateRequest,
  keys: readonly string[],
): Failure | undefined {
  if (keys.length === 0) return undefined
  if (refuseRootOptions) return fileRefusal(keys)

  // Any project file may set the storage, which starts the value of a disk. A path would make it a disk of the node.
  const defaults = [layers.defaults, layers.machineClass, ...Object.values(layers.nodeDefaults)]
  if (!defaults.some((layer) => layer?.storage?.includes('/'))) return undefined
  return failure('permission', `cannot set ${keys.join(', ')}, because a default storage is a path`, {
    hint: 'Use the name of a storage in the configuration',
  })
}

/** Adds the root-only options of a guest that is not a clone to the steps after its creation. */
export function laterRootSteps(options: RootOptions, steps: SetupSteps = {}): SetupSteps {
  const later = Object.entries(options).filter(([key]) => !isNeededAtCreation(key))
  if (later.length === 0) return steps

  const others: SetupSteps['configure'] = steps.configure ?? (() => ok({}))
  return {...steps, configure: (config) => others(config).map((set) => ({...set, ...Object.fromEntries(later)}))}
}

/** A VM's boot order depends on its disks, and its EFI disk on the architecture. */
function isNeededAtCreation(key: string): boolean {
  return key === 'arch' || key === 'rootfs' || isDiskKey('qemu', key)
}
