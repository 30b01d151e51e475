import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {fail, failure, type Failure} from '../../../domain/failure.js'
import {gatewayWarnings} from '../../../domain/guest-config/gateway.js'
import {needsRoot} from '../../../domain/guest-config/root-options.js'
import {vmidIn, type Guest} from '../../../domain/guest.js'
import {hasSource} from '../../../domain/resource/guest/creation-fields.js'
import {isSlot, parseDisk} from '../../../domain/resource/guest/disks.js'
import type {Change} from '../../../domain/resource/resource.js'
import {applyPatch, settingsFrom, type Settings} from '../../../domain/resource/settings.js'
import {homelab, prose, type Advice, type Prose} from '../../../domain/text/advice.js'
import {MASK} from '../../../domain/text/mask.js'
import {isTrueWord} from '../../../domain/text/property-string.js'
import {Secret} from '../../../domain/text/secret.js'
import type {GuestPreview} from '../../create/report.js'
import {privilegedRefusal} from '../../guest-config/as-root.js'
import type {Assessment, PlanContext, Refusal} from '../kind.js'
import {ANY_VMID, assessAgainst, configRequest} from './assess.js'
import {missingFiles, nodeForBlank} from './blank.js'
import {buildWaitsForOthers, previewFromSource, typeOf} from './create.js'
import {newestBackup} from './delete.js'
import {checkFirewallIsReady} from './first-start.js'
import {requireGuest} from './lookup.js'
import {readState} from './read.js'
import {imageToRebuild, isTemplateWithoutSource, planRebuild} from './rebuild-template.js'

/**
 * Checks the creation of a guest, and all settings that it gets afterwards.
 * Fails with `refused` if there is no source for its disks, `invalid-parameter` for a container without `rootfs`,
 * `privilegedRefusal`, or like `nodeForBlank` and `previewFromSource`.
 */
export function assessCreation(change: Change, context: PlanContext): ResultAsync<Assessment, Failure> {
  const {emptyDisks = false, undoOf} = context
  const {document} = change.desired
  return safeTry(async function* () {
    if (undoOf === undefined && isTemplateWithoutSource(change)) return assessRebuild(change, context)
    if (undoOf !== undefined || (!hasSource(document) && !emptyDisks)) return err(await withoutData(change, context))
    if (context.refuseRootOptions && !isTrueWord(change.settings['unprivileged'] ?? '1')) {
      return err(privilegedRefusal())
    }

    yield* checkFirewallIsReady(change, context)
    const warnings = [...variableWarnings(change), ...mountWarnings(change)]
    if (change.settings['lxc'] !== undefined) warnings.push(rawLinesWarning(change, document['node']))
    if (!hasSource(document)) {
      const node = yield* nodeForBlank(change, context)
      const isContainer = typeOf(change) === 'lxc'
      if (isContainer && change.settings['rootfs'] === undefined) {
        return fail('invalid-parameter', 'has no rootfs', {hint: 'Add rootfs with storage and size'})
      }

      const inherited = isContainer ? {unprivileged: change.settings['unprivileged'] ?? '1'} : {}
      const {objections, refusals} = yield* checkSettings(change, node, inherited, context)
      const missing = await missingFiles(change, node, context)
      return ok({
        node,
        refusals: [...refusals, ...missing],
        warnings: [`is created on ${node} with empty disks`, ...warnings, ...objections],
      })
    }

    const preview = yield* previewFromSource(change, context)
    if (change.desired.replaces === undefined) warnings.push(...compact([await backupWarning(change, context)]))
    if (!('source' in preview)) {
      const inherited = typeOf(change) === 'lxc' ? {unprivileged: change.settings['unprivileged'] ?? '1'} : {}
      const {objections, refusals} = yield* checkSettings(change, undefined, inherited, context)
      return ok({
        refusals,
        warnings: [...preview.warnings, ...warnings, ...objections],
        notes: [
          preview.builds === undefined
            ? 'its source and node are checked later, because it depends on other changes in this plan'
            : `the template ${preview.builds} is built first, from its cloud image`,
        ],
      })
    }

    const {objections, refusals} = yield* checkSettings(
      change,
      preview.node,
      yield* initialSettings(preview, context),
      context,
    )
    // The preview has checked some of the same settings.
    const {warnings: planned = []} = preview
    const further = objections.filter((objection) => !planned.some((warning) => String(warning).startsWith(objection)))
    const creationSteps = preview.steps.filter((step) => !/^(?:add|grow|put|set) /.test(step)).join(', ')
    return ok({
      node: preview.node,
      refusals,
      warnings: [...planned, ...warnings, ...further],
      notes: [`on ${preview.node}: ${creationSteps}`, ...(preview.notes ?? [])],
    })
  })
}

/** Checks that a template without a source can be built from the image in its notes, and otherwise names its restore. */
function assessRebuild(change: Change, context: PlanContext): ResultAsync<Assessment, Failure> {
  return safeTry(async function* () {
    const image = imageToRebuild(change, yield* context.templates?.catalog() ?? ok([]))
    if (image.isErr()) {
      const restore =
        (await restoreCommand(change, context)) ??
        homelab`proxmox backup restore BACKUP --vmid ${vmidIn(change.id) ?? 'VMID'}`
      return fail('refused', `the template does not exist, and cannot be built again: ${image.error.message}`, {
        hint: prose`Restore it from a backup: ${restore}. Or remove its file`,
      })
    }

    const planned = await planRebuild(change, context)
    if (planned.isErr() && !buildWaitsForOthers(planned.error, change.settings, context)) return err(planned.error)

    const {objections, refusals} = yield* checkSettings(change, undefined, {}, context)
    return ok({
      refusals,
      warnings: [...(planned.isOk() ? planned.value.warnings : []), ...objections],
      notes: [`is built again from the current image ${image.value.name}, without any later changes to its disk`],
    })
  })
}

/** An exported file is exact, and omits the default of Proxmox VE, which leaves a mount point out of backups. */
function mountWarnings({kind, settings}: Change): string[] {
  const mounts = kind === 'lxc' ? Object.keys(settings).filter((key) => /^mp\d+$/.test(key)) : []
  return mounts
    .map((key) => ({key, ...parseDisk(settings[key] ?? '')}))
    .filter(({parts, source}) => source === 'request' && !parts.has('backup'))
    .map(({key}) => `backups will not include ${key}. To include it, add "backup: true"`)
}

/** Warns that a new container does not get the variables that its file names. */
export function variableWarnings({desired, id, settings}: Change): Prose[] {
  const {variables} = desired.document
  const warnings: Prose[] = []
  if (Array.isArray(variables) && variables.length > 0) {
    const command = homelab`proxmox lxc set ${id} --env-from FILE`
    warnings.push(
      prose`files have no values, so these variables will be missing or have their defaults: ${variables.join(', ')}. Set them: ${command}`,
    )
  }

  if (String(settings['lxc']).includes(MASK)) warnings.push('the values of the variables in options.lxc are missing')
  return warnings
}

/** Explains how to add the raw `lxc.*` lines, which the API cannot write. */
export function rawLinesWarning({id}: Change, node: unknown): string {
  const file = `/etc/pve/lxc/${vmidIn(id) ?? 'VMID'}.conf`
  const place = typeof node === 'string' && node !== 'auto' ? `node ${node}` : 'its node'
  return `options.lxc cannot be set through the API, and will still differ. Add its lines to ${file} on ${place}`
}

async function restoreCommand(change: Change, {reader}: PlanContext): Promise<Advice | undefined> {
  const vmid = vmidIn(change.id)
  const newest =
    vmid === undefined ? undefined : await newestBackup(reader.pve, {type: typeOf(change), vmid}, change.settings)
  return newest && homelab`proxmox backup restore ${newest.backup.volume} --vmid ${change.id}`
}

/** The export of a lost guest names its template, which brings back none of its data. */
async function backupWarning(change: Change, context: PlanContext): Promise<Prose | undefined> {
  const command = await restoreCommand(change, context)
  return (
    command && prose`is created without the data in the backups of its VMID. To restore the newest instead: ${command}`
  )
}

/** The refusal to create a guest that has settings but no source for its disks. */
async function withoutData(change: Change, context: PlanContext): Promise<Failure> {
  const command = await restoreCommand(change, context)
  const restore = command && prose`Restore its newest backup: ${command}`
  if (context.undoOf !== undefined) {
    return failure('refused', 'its disks were deleted', {hint: restore ?? 'No backup of it was found'})
  }

  const sources = typeOf(change) === 'qemu' ? 'template, iso or image' : 'template or oci'
  const hint =
    restore === undefined
      ? `Add ${sources} to the file, or use --empty-disks to create it without data`
      : prose`${restore}. To create it without data, use --empty-disks`
  return failure('refused', 'does not exist, and its file names no source for its disks', {hint})
}

/** The settings that the create command gives a guest, including those that it inherits from a template. */
function initialSettings({parameters, source}: GuestPreview, {reader}: PlanContext): ResultAsync<Settings, Failure> {
  return safeTry(async function* () {
    const template =
      source.kind === 'template'
        ? yield* readState(reader, yield* requireGuest(reader, String(source.vmid)))
        : undefined
    const own = settingsFrom(parameters, (key) => !(parameters[key] instanceof Secret))
    return ok(applyPatch(template?.settings ?? {}, {...own, protection: null}))
  })
}

/**
 * Checks the desired settings as an update of a guest that has the initial ones.
 * @param node undefined if the node and the devices of the guest are not known yet
 */
function checkSettings(
  change: Change,
  node: string | undefined,
  initial: Settings,
  context: PlanContext,
): ResultAsync<{refusals: Refusal[]; objections: string[]}, Failure> {
  const type = typeOf(change)
  const vmid = vmidIn(change.id) ?? ANY_VMID
  const guest: Guest = {type, vmid, node: node ?? 'NODE', status: 'stopped', template: false, tags: []}
  const patch = change.desired.patch(initial)
  const isForbidden = (key: string) => context.refuseRootOptions === true && needsRoot(type, key, initial, patch)
  const needsNode = (key: string) => key === 'boot' || (isSlot(type, key) && !isForbidden(key))
  const isChecked = (key: string) =>
    !['lxc', 'state', 'template'].includes(key) && (node !== undefined || !needsNode(key))
  const keys = Object.keys(patch).filter((key) => isChecked(key) && (patch[key] ?? undefined) !== initial[key])
  const state = {guest, config: initial, settings: initial, running: initial, pending: []}
  const update = {...change, keys, settings: applyPatch(initial, patch)}
  return assessAgainst(state, update, context).map(({refusals = []}) => ({
    refusals: [...refusals],
    objections: [
      ...context.reader.api.warnings(configRequest(update, state)),
      ...gatewayWarnings(initial, update.settings),
    ],
  }))
}
