import {createHash} from 'node:crypto'
import type {Document, ResourceId} from '../../domain/resource/resource.js'
import {yamlOf, type Exported} from './export.js'
import {resourceKindOf} from './stages.js'

/** Maximum length of a file name stem. Leaves space for a suffix within the limit of 255 bytes. */
const MAX_NAME_LENGTH = 100

/** The first line of an exported file. A later export only overwrites or removes a file that still has it. */
function headerOf({id, kind}: ResourceId): string {
  return `# Exported by homelab: ${kind} ${encodeURI(id)}\n`
}

export function hasHeaderOf(resource: ResourceId, text: string): boolean {
  return text.replace('\r\n', '\n').startsWith(headerOf(resource))
}

/** @param kept keys of an earlier version of the file that the server cannot report */
export function fileText(resource: Exported, kept: Document = {}): string {
  const document = {...resource.document, ...kept}
  const missing = resource.secrets.filter((name) => !Object.keys(kept).some((key) => key.startsWith(name)))
  const reminders = missing.map(
    (name) => `# Not exported: the secret "${name}". See ${name}File, ${name}Env and ${name}Command.\n`,
  )
  return headerOf(resource) + yamlOf(document) + reminders.join('')
}

/**
 * Chooses a relative path for each resource, e.g. `vms/web.yaml`. Names that repeat get the ID as a suffix.
 * Names are compared without case, as the file systems of macOS and Windows do.
 * @param taken paths of other files
 */
export function filePaths(resources: readonly Exported[], taken: readonly string[] = []): Map<Exported, string> {
  const counts = new Map(taken.map((path) => [path.toLowerCase(), 1]))
  for (const resource of resources) {
    const key = `${pathStem(resource)}.yaml`.toLowerCase()
    counts.set(key, (counts.get(key) ?? 0) + 1)
  }

  return new Map(
    resources.map((resource) => {
      const stem = pathStem(resource)
      const withId = `${stem}-${resource.id}.yaml`
      const withHash = `${stem}-${createHash('sha256').update(resource.id).digest('hex').slice(0, 8)}.yaml`
      const unique = /^\d+$/.test(resource.id) && !counts.has(withId.toLowerCase()) ? withId : withHash
      return [resource, counts.get(`${stem}.yaml`.toLowerCase()) === 1 ? `${stem}.yaml` : unique]
    }),
  )
}

/** The relative path of a resource's file, without a suffix and the extension. */
export function pathStem(resource: Pick<Exported, 'document' | 'id' | 'kind'>): string {
  const kind = resourceKindOf(resource)
  return `${kind.folder}/${safeName(kind.fileName?.(resource.document) ?? resource.id)}`
}

/** Sanitizes a name from the server, so that it cannot become a path or a hidden file. */
function safeName(name: string): string {
  const safe = name.replaceAll(/[^\w.@+-]/g, '_').replace(/^[._-]+/, '')
  return safe === '' ? 'root' : safe.slice(0, MAX_NAME_LENGTH)
}
