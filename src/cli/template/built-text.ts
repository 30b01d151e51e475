import {guestLabel} from '../../domain/guest.js'
import type {BuiltTemplate, TemplatePlan, TemplatePreview} from '../../services/template/build.js'
import type {PreviousTemplate} from '../../services/template/replace.js'
import {placementLines, storageChoiceLines} from '../create/created-text.js'
import {newGuestFields} from '../create/preview-text.js'
import {layOutPreview, type PreviewField} from '../output/preview.js'

export function builtText(template: BuiltTemplate): string {
  const {image, node, previous, serves, storage} = template
  const built = `${guestLabel(template)} on ${node} built from ${image.name} on ${storage}, for ${serves.join(', ')}`
  return previous === undefined ? built : `${built}; VM ${previous.vmid} is ${fateOf(previous)}`
}

export function fateOf({deleted, name}: PreviousTemplate): string {
  return deleted ? 'deleted' : `kept as ${name}`
}

/** Describes a template that is not built yet. @param width in terminal cells; undefined for a pipe */
export function templatePreviewText({preview, template}: TemplatePlan, width: number | undefined): string {
  const {image, node, parameters, placement, serves, steps} = preview
  const fields: PreviewField[] = [
    ...newGuestFields({...template.vm, parameters}),
    ['Usable on', serves.join(', ')],
    ['Checksum', image.checksum],
    ['Build only', ...Object.entries(template.bootOptions).map(([key, value]) => `${key}: ${String(value)}`)],
    ['Steps', ...steps],
    ['Notes', ...storageChoiceLines(placement)],
  ]
  return layOutPreview(
    `would build template ${guestLabel(preview)} on ${node}, from the image ${image.name}`,
    fields,
    width,
  )
}

/** Describes the node of a template, and which other nodes can use it. */
export function targetLines({placement, serves}: Pick<TemplatePreview, 'placement' | 'serves'>): string[] {
  return [
    ...placementLines(placement),
    ...(serves.length > 1 ? [`its storage is shared: one template is enough for ${serves.join(', ')}`] : []),
  ]
}
