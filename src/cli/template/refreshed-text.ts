import type {RefreshedTemplate, RefreshPreview, RefreshReason} from '../../services/template/refresh.js'
import {asTime} from '../output/human.js'

const REASONS: Readonly<Record<RefreshReason, string>> = {
  'image-changed': 'the publisher has a new image',
  'too-old': 'it is too old',
}

export function refreshedText({builtAt, changed, name, node, previous, vmid}: RefreshedTemplate): string {
  const label = `${name} (VM ${vmid}) on ${node}`
  if (!changed) return `${label} is up to date, built ${asTime(builtAt)}`

  const old = previous?.deleted === true ? 'deleted' : `kept as ${previous?.name}`
  return `${label} rebuilt; VM ${previous?.vmid} of ${asTime(previous?.builtAt)} is ${old}`
}

export function refreshPreviewText({builtAt, name, node, reason, steps, vmid}: RefreshPreview): string {
  const label = `${name} (VM ${vmid}) on ${node}`
  return reason === undefined
    ? `${label} is up to date, built ${asTime(builtAt)}`
    : [`would rebuild ${label}, because ${REASONS[reason]}:`, ...steps.map((step) => `  ${step}`)].join('\n')
}
