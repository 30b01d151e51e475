import type {RefreshedTemplate, RefreshPreview, RefreshReason} from '../../services/template/refresh.js'
import {asTime} from '../output/human.js'
import {fateOf} from './built-text.js'

const REASONS: Readonly<Record<RefreshReason, string>> = {
  'image-changed': 'the publisher has a new image',
  'too-old': 'it is too old',
}

export function refreshedText({builtAt, name, node, previous, vmid}: RefreshedTemplate): string {
  const label = `${name} (VM ${vmid}) on ${node}`
  if (previous === undefined) return `${label} is up to date, built ${asTime(builtAt)}`
  return `${label} rebuilt; VM ${previous.vmid} of ${asTime(previous.builtAt)} is ${fateOf(previous)}`
}

export function refreshPreviewText({builtAt, name, node, reason, steps, vmid}: RefreshPreview): string {
  const label = `${name} (VM ${vmid}) on ${node}`
  return reason === undefined
    ? `${label} is up to date, built ${asTime(builtAt)}`
    : [`would rebuild ${label}, because ${REASONS[reason]}:`, ...steps.map((step) => `  ${step}`)].join('\n')
}
