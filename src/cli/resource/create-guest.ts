import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import type {ZodMiniType} from 'zod/mini'
import type {ContextSettings} from '../../config/configuration.js'
import type {AppEnvironment} from '../../config/locations.js'
import {keyWithSetup, keyWithUserData} from '../../domain/create/access-defaults.js'
import {defined} from '../../domain/defined.js'
import {fail, failAsync, type Failure} from '../../domain/failure.js'
import {configKind} from '../../domain/guest-config/keys.js'
import {isOn} from '../../domain/resource/fields.js'
import {isDocument, type Desired, type Document} from '../../domain/resource/resource.js'
import {homelab, prose} from '../../domain/text/advice.js'
import type {Secret} from '../../domain/text/secret.js'
import type {ContainerCreateRequest, VmCreateRequest} from '../../services/create/request.js'
import type {BaseCommand} from '../base-command.js'
import {containerSpec} from '../create/container-options.js'
import {containerRequest} from '../create/container.js'
import type {GuestFileOptions, InputEnvironment} from '../create/description.js'
import {keysOfFile, withClass} from '../create/read.js'
import {connectSetupScript} from '../create/setup-script.js'
import {withUserData} from '../create/user-data-flag.js'
import {vmSpec} from '../create/vm-options.js'
import {vmRequest} from '../create/vm.js'
import {readDefaultKey} from '../process/ssh-keys.js'

/** Keys that are applied when the guest is complete, because they would prevent or precede its setup. */
const APPLIED_LATER = new Set(['protection', 'start'])

/**
 * Builds the request that `vm create -f` or `lxc create -f` would build for a document, with the defaults and the machine class.
 * Keys and forms that only resource files have are left out.
 * @param agentTimeoutMs the value of `--timeout`
 * @returns a `usage` failure for an invalid value, or `not-found` for an unknown class
 */
export function guestRequestOf(
  command: BaseCommand,
  desired: Desired,
  password: Secret | undefined,
  agentTimeoutMs: number | undefined,
): ResultAsync<ContainerCreateRequest | VmCreateRequest, Failure> {
  const {environment} = command
  const {userData} = desired
  return safeTry<ContainerCreateRequest | VmCreateRequest, Failure>(async function* () {
    const request = yield* describedRequest(desired, password, await command.settings(), environment)
    if (userData === undefined) return ok(request)
    if ('setup' in request) {
      const setupScript = await connectSetupScript(command, userData, environment)
      return ok({...request, setupScript, defaultKey: keyWithSetup(request.defaultKey ?? 'declined', true)})
    }

    const defaultKey = keyWithUserData(request.defaultKey ?? 'declined', userData)
    // The VM starts only when it has all the settings of its file.
    return withUserData(request, userData, agentTimeoutMs).map((vm) => ({...vm, defaultKey, start: false}))
  })
}

function describedRequest(
  {document, kind}: Desired,
  password: Secret | undefined,
  context: ContextSettings,
  environment: AppEnvironment,
): ResultAsync<ContainerCreateRequest | VmCreateRequest, Failure> {
  const read = <Options extends GuestFileOptions, Request>(
    spec: ZodMiniType<Options> & {readonly shape: object},
    build: (options: Options, input: InputEnvironment) => Result<Request, Failure>,
  ): ResultAsync<Request, Failure> => {
    const parsed = spec.safeParse(creationKeys(document, spec.shape))
    if (!parsed.success) {
      const key = parsed.error.issues[0]?.path.join('.')
      return failAsync('usage', `invalid value for ${key}`, {
        hint: prose`See: ${homelab`proxmox ${kind} create --help`}`,
      })
    }

    return withClass(parsed.data, environment).andThen(({options, machineClass}) => {
      // The identity of a guest must not depend on the config file of the user who applies its file.
      if (options.count !== undefined && document['count'] === undefined) {
        return fail('usage', `the machine class "${options.class}" has a count`, {
          hint: `Add count: ${options.count} to the file`,
        })
      }

      return build(options, {context, waitFor: [], ...defined({machineClass, password})}).asyncMap(async (request) => ({
        ...request,
        hasSiblings: Number(document['count']) > 1,
        defaultKey: namesKeys(document) ? ('declined' as const) : await readDefaultKey(environment.home),
      }))
    })
  }

  if (kind === 'lxc') {
    return read(containerSpec, (options, input) =>
      keysOfFile(options.sshKeys, 'sshKeys').andThen((sshKeys) =>
        containerRequest(options, {...input, ...defined({sshKeys})}),
      ),
    )
  }

  return read(vmSpec, (options, input) =>
    keysOfFile(options.cloudInit?.sshKeys, 'cloudInit.sshKeys').andThen((sshKeys) =>
      vmRequest(options, {...input, options: {}, cloudInit: defined({sshKeys})}),
    ),
  )
}

/** True if a document decides about the SSH keys, even if it asks for none. */
function namesKeys({cloudInit, sshKeys}: Document): boolean {
  return sshKeys !== undefined || cloudInit === null || (isDocument(cloudInit) && cloudInit['sshKeys'] !== undefined)
}

function creationKeys(document: Document, shape: object): Document {
  const {boot, cloudInit, disks, nets, options, privileged, ...rest} = withValues(document)
  const hasSlots = isDocument(disks) || isDocument(nets)
  const plain = Object.entries({...rest, disks, nets}).filter(
    ([key, value]) => Object.hasOwn(shape, key) && !APPLIED_LATER.has(key) && value !== undefined && !isDocument(value),
  )
  const known = Object.entries(
    isDocument(options) && Object.hasOwn(shape, 'options') ? withValues(options) : {},
  ).filter(([key, value]) => configKind('qemu', key) !== undefined && !Array.isArray(value) && !APPLIED_LATER.has(key))
  return {
    ...(Object.fromEntries(plain) as Document),
    // A clone gets the devices of a map after its creation, so it cannot boot from them yet.
    ...(boot !== undefined && !hasSlots && {boot}),
    // A clone refuses this key, even with the value that it inherits.
    ...(isOn(privileged) && {privileged: true}),
    ...(isDocument(cloudInit) && {cloudInit: withValues(cloudInit)}),
    ...(known.length > 0 && {options: Object.fromEntries(known)}),
  }
}

/** Leaves out the keys that remove a setting. */
function withValues(document: Document): Document {
  const isEmpty = (value: unknown) => value === null || value === '' || (Array.isArray(value) && value.length === 0)
  return Object.fromEntries(Object.entries(document).filter(([, value]) => !isEmpty(value)))
}
