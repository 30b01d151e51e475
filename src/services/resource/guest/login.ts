import {cloneDefaults, cloudInitDefaults, loginDefaults} from '../../../domain/create/access-defaults.js'
import {userDataWarnings} from '../../../domain/guest-config/user-data-warnings.js'
import {findGuestsByName} from '../../../domain/guest.js'
import type {Change} from '../../../domain/resource/resource.js'
import type {Prose} from '../../../domain/text/advice.js'
import type {ContainerCreateRequest, VmCreateRequest} from '../../create/request.js'
import type {PlanContext} from '../kind.js'
import {guestIndex} from './lookup.js'
import {readState} from './read.js'

/** The warnings of the create commands about the login, for a guest whose creation cannot be planned yet. */
export async function loginWarnings(
  request: ContainerCreateRequest | VmCreateRequest,
  change: Change,
  context: PlanContext,
): Promise<readonly Prose[]> {
  const {defaultKey = 'declined', firstBoot, password, source} = request
  const hasPassword = password !== undefined
  if ('setup' in request) {
    const isClone = source.kind === 'appliance' && (await templateSettings(source.name, change, context)) !== undefined
    const needsKey = !isClone && source.kind !== 'oci' && (request.setup.sshKeys ?? []).length === 0
    return needsKey ? loginDefaults(defaultKey, hasPassword).warnings : []
  }

  const inherited = source.kind === 'template' ? await templateSettings(source.template, change, context) : undefined
  const config = {...inherited, ...change.settings, ...(hasPassword && {cipassword: 'set'})}
  // A template that is built first gets a cloud-init drive, like a VM from an image.
  const isCloudImage = source.kind === 'image' || (source.kind === 'template' && inherited === undefined)
  const {warnings} = (isCloudImage ? cloudInitDefaults : cloneDefaults)(defaultKey, config, {})
  return [...warnings, ...(firstBoot === undefined ? [] : userDataWarnings(firstBoot))]
}

/** The settings of a template that exists, or that the same run creates. */
async function templateSettings(name: string, {kind}: Change, {changes, reader}: PlanContext) {
  const planned = changes.find(
    ({desired, id, kind: other, settings}) =>
      other === kind && settings['template'] === '1' && (id === name || desired.document['name'] === name),
  )
  if (planned !== undefined) return planned.settings

  const {guests} = await reader.once(guestIndex).unwrapOr({guests: []})
  const template = findGuestsByName(guests, name).find(
    (guest) => guest.template && (guest.type === 'qemu') === (kind === 'vm'),
  )
  return template && (await readState(reader, template).unwrapOr(undefined))?.config
}
