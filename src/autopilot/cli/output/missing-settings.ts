import type {Desired} from '../../../domain/resource/resource.js'
import {applyPatch} from '../../../domain/resource/settings.js'
import {parsePropertyString} from '../../../domain/text/property-string.js'
import {isGuest} from '../../../services/resource/kinds/checks.js'
import {textOf, type SavedResource} from '../../restore/recover/cluster/saved.js'

/** Settings that only describe a resource, and so need no review. */
const DESCRIPTIVE = new Set(['comment', 'email', 'firstname', 'lastname'])
const RETENTION = new Set(['maxfiles', 'prune-backups', 'remove'])

/** Describes everything that restoring a resource grants or schedules, with one line for each permission. */
export function settingLines({id, kind, patch}: Desired): string[] {
  const resource = {id, kind, settings: applyPatch({}, patch({}))}
  // A value of the export must not be able to forge a line.
  return linesOf(resource).map((line) => line.replaceAll(/\p{C}/gu, ' '))
}

function linesOf(resource: SavedResource): string[] {
  const {id, kind, settings} = resource
  if (isGuest(resource)) return [`guest ${id} joins the pool ${textOf(settings, 'pool')}`]
  if (kind === 'acl') {
    return Object.entries(settings).map(
      ([subject, roles]) => `permission on ${id}: ${subject} gets ${[roles].flat().join(', ')}`,
    )
  }

  const keys = Object.keys(settings).filter((key) => !DESCRIPTIVE.has(key) && !RETENTION.has(key))
  const details = keys.map((key) => `${key} ${textOf(settings, key)}`)
  if (kind === 'backup-job') details.unshift(retentionText(resource))
  return [details.length === 0 ? `${kind} ${id}` : `${kind} ${id}: ${details.join('; ')}`]
}

function retentionText({settings}: SavedResource): string {
  const rules = [...parsePropertyString(textOf(settings, 'prune-backups'))].map(([rule, count]) => `${rule}=${count}`)
  if (settings['maxfiles'] !== undefined) rules.push(`maxfiles=${textOf(settings, 'maxfiles')}`)

  const retention = `retention ${rules.join(',') || "as set on the job's storage"}`
  return settings['remove'] === '0' ? `${retention} (pruning is off)` : retention
}
