import {safeTry} from 'neverthrow'
import type {AppEnvironment} from '../../config/locations.js'
import {withRepeatHint} from '../../domain/create/unfinished.js'
import type {Failure} from '../../domain/failure.js'
import {removalNotice, type CloudImage} from '../../domain/template/image-catalog.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {closest} from '../../domain/text/suggest.js'
import type {Pve} from '../../repositories/pve.js'
import {VmidPicker} from '../../services/create/free-vmid.js'
import {startAndWaitSteps} from '../../services/create/report.js'
import type {GuestBatch, VmCreateRequest} from '../../services/create/request.js'
import type {TemplatePreview} from '../../services/template/build.js'
import {TemplateMaker} from '../../services/template/make.js'
import {
  confirmMissing,
  planMissingTemplate,
  waitForOtherBuild,
  type MissingTemplatePlan,
} from '../../services/template/on-demand.js'
import type {BaseCommand} from '../base-command.js'
import {runChange, type ChangeFlags, type NativeScript, type Preview} from '../change.js'
import {newGuestFields} from '../create/preview-text.js'
import {layOutPreview} from '../output/preview.js'
import {terminalWidth} from '../output/wrap.js'
import {offerContent} from '../storage/offer-content.js'
import {localBuilder} from './builder.js'
import {builtText, templatePreviewText} from './built-text.js'
import {knownImages} from './known-images.js'

/** The JSON output of `vm create` if it only shows the build of its template. */
export type TemplateBuildOutput = NativeScript | Preview<TemplatePreview>

interface FailedCreation {
  readonly pve: Pve
  readonly notFound: Failure
  readonly batches: readonly GuestBatch<VmCreateRequest>[]
  /** The templates that this command has already built. None is built twice. */
  readonly built: Set<string>
  readonly environment: AppEnvironment
}

type BuildFlags = ChangeFlags & {readonly download: boolean}

/**
 * Builds the template that `vm create` or `apply` did not find, if the catalog has an image with exactly that name. Otherwise
 * ends the command with `notFound`.
 * @returns the result of the command if it only shows the build; undefined when the template exists
 */
export async function buildMissingTemplate(
  command: BaseCommand,
  failed: FailedCreation,
  flags: BuildFlags,
): Promise<TemplateBuildOutput | undefined> {
  const {pve} = failed
  const {missing, name, plan} = await prepareBuild(command, failed, flags)
  if (flags['dry-run'] === true || flags['print-native'] === true) {
    command.note(`template "${name}" not found, so it would be built first:`)
    const build = await command.unwrap(plan())
    const planned = () => buildAndClonesText(build, terminalWidth(command.runtime.stdout))
    // With these flags, the plan is only printed.
    return (await runChange(command, build, flags, {planned, done: builtText})) as TemplateBuildOutput
  }

  const isBuiltElsewhere = async () => {
    command.progress.showElapsed()
    command.progress.start(`find ${name}`)
    const exists = await command.unwrap(waitForOtherBuild(pve, missing, command.waitOptions(flags)))
    command.progress.stop()
    return exists
  }

  if (await isBuiltElsewhere()) return undefined

  const made = await safeTry(async function* () {
    const build = yield* await plan()
    command.note(`template "${name}" not found, building it from its cloud image`)
    for (const warning of build.warnings) await command.warning(warning)

    command.progress.showElapsed()
    command.progress.start(`build ${name}`)
    return build
      .apply(command.waitOptions(flags))
      .mapErr((cause) => (cause.hint === undefined ? withRepeatHint(cause) : cause))
  })
  // Another command may have won the race for the name. It uses the same image, so that is deleted only afterwards.
  const mayHaveLost = made.isErr() && made.error.kind !== 'rollback-failed' && !command.signal.aborted
  const hasLost = mayHaveLost && (await isBuiltElsewhere())
  const leftImages = await pve.service(TemplateMaker).deleteImages(command.waitOptions(flags))
  for (const warning of leftImages) await command.warning(warning)

  command.progress.stop()
  if (!hasLost) command.note(builtText(command.unwrap(made)))
  return undefined
}

/** Ends the command if `buildMissingTemplate` would refuse. Changes nothing, and asks nothing. */
export async function checkMissingTemplate(command: BaseCommand, failed: FailedCreation): Promise<void> {
  const {plan} = await prepareBuild(command, failed, {'dry-run': true, download: true})
  await command.unwrap(plan())
}

async function prepareBuild(
  command: BaseCommand,
  {batches, built, environment, notFound, pve}: FailedCreation,
  flags: BuildFlags,
) {
  const name = String(notFound.details?.template)
  const batch = batches.find(({request: {source}}) => source.kind === 'template' && source.template === name)
  if (batch === undefined || built.has(name)) return command.fail(notFound)

  const catalog = await command.unwrap(knownImages(environment))
  const image = catalog.find((known) => known.name === name)
  if (image === undefined) {
    const removal = removalNotice(name)
    const message = removal === undefined ? notFound.message : `${notFound.message}; ${removal}`
    return command.fail(withSimilarImages({...notFound, message}, name, catalog))
  }

  built.add(name)
  const missing = {image, batch, builder: localBuilder(), agentTimeoutMs: flags.timeout}
  await command.unwrap(confirmMissing(pve, missing, notFound))
  if (!flags.download || flags.wait === false) {
    command.fail({...notFound, hint: prose`Build it first: ${homelab`proxmox template build ${name}`}`})
  }

  const plan = async () => {
    await offerContent(command, 'import', flags)
    pve.service(VmidPicker).reserve(batches.flatMap(requestedVmids))
    return planMissingTemplate(pve, missing, command.signal)
  }

  return {missing, name, plan}
}

function buildAndClonesText({clones, ...build}: MissingTemplatePlan, width: number | undefined): string {
  // The node was chosen for the first VM, and the template follows it.
  const vm = {...build.template.vm, placement: clones[0]!.placement}
  const texts = [templatePreviewText({...build, template: {...build.template, vm}}, width)]

  for (const clone of clones) {
    const title = `would then create ${clone.name}, as a clone of ${build.preview.name}`
    const fields = newGuestFields(clone).filter(([label]) => label !== 'Node')
    texts.push(layOutPreview(title, [...fields, ['Then', ...startAndWaitSteps(clone.request)]], width))
  }

  return texts.join('\n\n')
}

function withSimilarImages(notFound: Failure, name: string, catalog: readonly CloudImage[]): Failure {
  const names = catalog.map((image) => image.name)
  const near = closest(name, names)
  const similar = names.filter((known) => known === near || known.startsWith(name))
  return similar.length === 0
    ? notFound
    : {...notFound, hint: prose`${notFound.hint}; built on first use: ${similar.join(', ')}`}
}

function requestedVmids({count = 1, request: {vmid}}: GuestBatch<VmCreateRequest>): number[] {
  return vmid === undefined ? [] : Array.from({length: count}, (_, index) => vmid + index)
}
