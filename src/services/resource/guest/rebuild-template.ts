import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import {bootDisk} from '../../../domain/device/disks.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {vmidIn} from '../../../domain/guest.js'
import {hasSource} from '../../../domain/resource/guest/creation-fields.js'
import {parseDisk} from '../../../domain/resource/guest/disks.js'
import {parseNet} from '../../../domain/resource/guest/nets.js'
import {textOf} from '../../../domain/resource/guest/values.js'
import type {Change} from '../../../domain/resource/resource.js'
import {hasAgent} from '../../../domain/restore-test/boot-watch.js'
import {checkRebuildable} from '../../../domain/template/carry-over.js'
import {imageNamed, type CloudImage} from '../../../domain/template/image-catalog.js'
import {readProvenance} from '../../../domain/template/provenance.js'
import type {Pve} from '../../../repositories/pve.js'
import {TemplateBuildService, type TemplatePlan} from '../../template/build.js'
import {TemplateMaker} from '../../template/make.js'
import {hardwareLike} from '../../template/refresh.js'
import type {PlanContext, WriteContext} from '../kind.js'
import {creationServices} from './create.js'

/** True for a template whose file names no source, as in an export. With empty disks, all its clones would be empty too. */
export function isTemplateWithoutSource({desired, settings}: Change): boolean {
  return settings['template'] === '1' && !hasSource(desired.document)
}

/**
 * The image from which a template can be built again. The notes only name it: its URL and checksum come from the
 * catalog. Fails with the reason why a build would not bring the template back.
 */
export function imageToRebuild(
  {id, kind, settings}: Change,
  catalog: readonly CloudImage[],
): Result<CloudImage, Failure> {
  const provenance = kind === 'vm' ? readProvenance(textOf(settings['description'])) : undefined
  if (provenance === undefined) return fail('refused', 'its notes name no image')
  if (provenance.vmid !== vmidIn(id)) {
    return fail('refused', `it is a copy of VM ${provenance.vmid}, and may contain more than the image`)
  }

  if (provenance.hasUserData) return fail('refused', 'it was built with user data, which is not stored')
  return checkRebuildable(settings).andThen(() => imageNamed(catalog, provenance.image))
}

/** Plans the build with the hardware that cannot be changed afterwards. Fails like `imageToRebuild` and `template build`. */
export function planRebuild(
  change: Change,
  context: PlanContext,
  pve: Pve = creationServices(context),
): ResultAsync<TemplatePlan, Failure> {
  const {desired, id, settings} = change
  const {set, templates} = context
  return safeTry(async function* () {
    if (templates === undefined) return fail('usage', 'templates cannot be built here')

    const image = yield* imageToRebuild(change, yield* templates.catalog())
    const slot = bootDisk(settings) ?? ''
    const {parts, sizeBytes, storage} = parseDisk(settings[slot] ?? '')
    const nets = settings['net0'] === undefined ? [] : [parseNet(settings['net0']).set('slot', 'net0')]
    const node = String(desired.document['node'] ?? 'auto')
    const requested = defined({storage, diskBytes: sizeBytes, pool: textOf(settings['pool']) || undefined})
    const network = {cloudInit: {}, hardware: {nets: [], options: {}}}
    const [plan] = yield* pve.service(TemplateBuildService).plan({
      image,
      name: textOf(settings['name']),
      ...defined({vmid: vmidIn(id)}),
      ...(node !== 'auto' && {nodes: [node]}),
      layers: {requested, nodeDefaults: {}, defaults: {}},
      hardware: {...hardwareLike(settings), nets, imageDisk: defined({slot, storage, options: parts})},
      boot: hasAgent(settings) ? {network, agentTimeoutMs: templates.agentTimeoutMs} : undefined,
      builder: templates.builder(),
      handover: {set},
      keepImage: false,
    })
    return ok(plan!)
  })
}

/** Builds the template, and returns its VMID. Fails like `planRebuild`, or with the failure of a step. */
export function rebuildTemplate(change: Change, context: WriteContext): ResultAsync<number, Failure> {
  const {wait} = context
  const pve = creationServices(context)
  return safeTry(async function* () {
    const built = await (yield* planRebuild(change, context, pve)).apply(wait)
    for (const warning of await pve.service(TemplateMaker).deleteImages(wait)) wait.onWarning?.(warning)
    return built.map(({vmid}) => vmid)
  })
}
