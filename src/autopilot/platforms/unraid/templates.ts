import {posix} from 'node:path'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {query} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'

export const TEMPLATES = '/boot/config/plugins/dockerMan/templates-user'

/**
 * Shell script that prints the path and contents of each Unraid container template. Like Unraid, it searches subfolders
 * and skips hidden files.
 */
const PRINT = `[ -d "$0" ] || exit 0
find "$0" -type f -name '*.xml' ! -name '.*' -size -1024k -exec sh -c 'for file; do
  printf "%s\\0" "$file" && tr -d "\\000" <"$file" && printf "\\0" || exit
done' sh {} +`

const IMAGE = /^\w[\w.:/@-]*$/

/** The settings from which Unraid creates a container. */
export interface Template {
  /** Path of the Unraid container template, relative to the templates folder. */
  readonly file: string
  /** The XML of the Unraid container template, which may contain passwords. */
  readonly text: string
  /** The name of the container, which may differ from the template's file name. */
  readonly name: string
  readonly image: string
  /** If this container shares the network of another container, the name of that container. */
  readonly networkOwner: string | undefined
  readonly usesTailscale: boolean
  /** Maps each mount point in the container to its path on the host. */
  readonly paths: ReadonlyMap<string, string>
}

/** Returns the valid container templates of an Unraid server. Fails with `unreachable` if the server is offline. */
export function readTemplates(host: RemoteHost | undefined, programs: Programs): ResultAsync<Template[], Failure> {
  return safeTry(async function* () {
    const records = yield* query(PRINT, [TEMPLATES], host, programs)
    const templates: Template[] = []
    for (let index = 0; index + 1 < records.length; index += 2) {
      const template = await parseTemplate(posix.relative(TEMPLATES, records[index]!), records[index + 1]!)
      if (template !== undefined) templates.push(template)
    }

    return ok(templates)
  })
}

/**
 * Parses an Unraid container template. Returns undefined for invalid text, without the parser's error, which could
 * quote a password.
 */
export async function parseTemplate(file: string, text: string): Promise<Template | undefined> {
  const {DOMParser, onErrorStopParsing} = await import('@xmldom/xmldom')
  try {
    const document = new DOMParser({onError: onErrorStopParsing}).parseFromString(text.trimStart(), 'text/xml')
    const field = (tag: string): string => document.getElementsByTagName(tag).item(0)?.textContent?.trim() ?? ''
    const paths = [...document.getElementsByTagName('Config')]
      .filter((config) => config.getAttribute('Type') === 'Path')
      .map((config) => [config.getAttribute('Target'), config.textContent || config.getAttribute('Default')])
      .flatMap(([target, source]) =>
        target && source?.startsWith('/') ? [[resolved(target), resolved(source)] as const] : [],
      )
    const [, joined] = /--net(?:work)?[= ]+["']?container:([\w.-]+)/.exec(field('ExtraParams')) ?? []
    const networkOwner = joined ?? /^container:(.+)$/.exec(field('Network'))?.[1]
    const image = field('Repository')
    if (!IMAGE.test(image)) return undefined

    const usesTailscale = field('TailscaleEnabled') === 'true'
    return {file, text, name: field('Name'), image, networkOwner, usesTailscale, paths: new Map(paths)}
  } catch {
    return undefined
  }
}

const resolved = (path: string): string => posix.resolve('/', path)

/** Returns the Unraid template of a container, or the reason why there is no usable one. */
export function templateOf(name: string, templates: readonly Template[]): Template | string {
  const [template, second] = templates.filter((candidate) => candidate.name === name)
  if (template === undefined) return `${name} has no valid template in ${TEMPLATES}`
  // Refuse several templates for one container, because Unraid would use whichever it finds first.
  return second === undefined ? template : `${name} has several templates in ${TEMPLATES}`
}

/**
 * Describes how a container created from an Unraid template would differ in image or mounts. Returns undefined if it
 * would not.
 */
export function templateDrift(
  {image, name, paths, text}: Template,
  imageName: string,
  mounts: readonly {readonly destination: string; readonly source: string; readonly volume?: string | undefined}[],
): string | undefined {
  const untagged = (reference: string): string => reference.replace(/:latest$/, '')
  if (untagged(image) !== untagged(imageName)) {
    return `the Unraid template of ${name} names the image ${image}, not ${imageName}`
  }

  for (const {destination, source} of mounts.filter(({volume}) => volume === undefined)) {
    const planned = paths.get(resolved(destination)) ?? resolved(source)
    if (planned !== resolved(source)) return `the Unraid template of ${name} mounts ${planned} instead of ${source}`

    // An Unraid template can also define mounts in `ExtraParams`, so search its whole text. Ignore mounts outside /mnt,
    // because Unraid adds some of those automatically.
    const isMentioned = paths.has(resolved(destination)) || text.includes(destination)
    if (!isMentioned && source.startsWith('/mnt/')) return `the Unraid template of ${name} does not mount ${source}`
  }

  return undefined
}
