import {ok, ResultAsync, safeTry} from 'neverthrow'
import * as z from 'zod/mini'
import {fail, type Failure} from '../../../domain/failure.js'
import {shellScript} from '../../../domain/shell/script.js'
import {trimmedLines} from '../../../domain/text/lines.js'
import type {Metadata} from '../../core/drivers/metadata.js'
import {query} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import {readMetadataFile} from '../docker/backup/record.js'
import {parseDockerJson} from '../docker/containers.js'
import {findContainer, isManaged, type Server} from './containers.js'
import {parseTemplate, readTemplates, templateOf, TEMPLATES, type Template} from './templates.js'
import writeAutostart from './write-autostart.sh'

/** Name of the file in `METADATA_FOLDER` with Unraid's definition of a container. It may contain passwords. */
export const DEFINITION_FILE = 'unraid.json'

/**
 * Unraid's autostart file, with a line `NAME [SECONDS]` per container in start order. It needs a backup because it is
 * stored inside Docker's disk image, and is lost when that image is recreated.
 */
const AUTOSTART = '/var/lib/docker/unraid-autostart'
const READ_AUTOSTART = `[ ! -e ${AUTOSTART} ] || cat ${AUTOSTART} || exit; printf '\\0'`

const WRITE_AUTOSTART = shellScript([writeAutostart], {AUTOSTART})

/**
 * Shell script that saves stdin as an Unraid container template.
 * $0: expected size in bytes, $1: template file, other arguments: duplicate templates, which are renamed so that Unraid
 * ignores them
 */
const WRITE_TEMPLATE = `file=$1; shift
umask 077 && mkdir -p -- "\${file%/*}" && cat >"$file.homelab" && [ "$(wc -c <"$file.homelab")" -eq "$0" ] || exit
for old; do mv -- "$old" "$old.replaced" || exit; done
[ ! -e "$file" ] || mv -- "$file" "$file.replaced" || exit
mv -- "$file.homelab" "$file"`

const CONTAINER_NAME = /^[A-Za-z\d][\w.-]*$/
const FILE_NAME = /^\w[\w .-]*\.xml$/

const definitionSchema = z.object({
  version: z.literal(1),
  template: z.object({file: z.string().check(z.regex(FILE_NAME)), text: z.string()}),
  /**
   * The container's entry in Unraid's autostart list. Absent if the container does not start automatically. `after`
   * lists the containers that start before it.
   */
  autostart: z.optional(
    z.object({
      after: z.array(z.string().check(z.regex(CONTAINER_NAME))),
      waitSeconds: z.optional(z.int().check(z.nonnegative())),
    }),
  ),
})
type StoredDefinition = z.infer<typeof definitionSchema>
type Autostart = StoredDefinition['autostart']

/** Unraid's own data about a container: its template and autostart entry. */
export interface Definition {
  readonly template: Template
  readonly autostart: Autostart
}

/**
 * Returns a container's Unraid template, or a string that explains why it has none. Returns undefined if Unraid did not
 * create the container. Returns the failures of `Programs.run`.
 */
export function currentTemplate(server: Server, name: string): ResultAsync<Template | string | undefined, Failure> {
  return safeTry(async function* () {
    const container = yield* findContainer(server, name)
    if (!isManaged(container?.labels)) return ok(undefined)
    return ok(templateOf(name, yield* readTemplates(server.host, server.programs)))
  })
}

/**
 * Returns a container's Unraid template and autostart entry as the text to store in its backup (`DEFINITION_FILE`).
 * Returns undefined if the container has no template. Returns the failures of `Programs.run`.
 */
export function describeDefinition(server: Server, name: string): ResultAsync<string | undefined, Failure> {
  return safeTry(async function* () {
    const template = yield* currentTemplate(server, name)
    if (typeof template !== 'object') return ok(undefined)

    const [list = ''] = yield* query(READ_AUTOSTART, [], server.host, server.programs)
    const entries = trimmedLines(list).map((line) => line.split(/\s+/))
    const position = entries.findIndex(([entry]) => entry === name)
    const wait = entries[position]?.[1] ?? ''
    const earlier = entries.slice(0, position).map(([entry = '']) => entry)
    const autostart = {
      after: earlier.filter((entry) => CONTAINER_NAME.test(entry)),
      ...(/^\d{1,9}$/.test(wait) && {waitSeconds: Number(wait)}),
    }
    const file = FILE_NAME.test(template.file) ? template.file : `my-${name}.xml`
    const definition: StoredDefinition = {
      version: 1,
      template: {file, text: template.text},
      ...(position >= 0 && {autostart}),
    }
    return ok(`${JSON.stringify(definition, undefined, 2)}\n`)
  })
}

/**
 * Reads the Unraid container definition from a backup, if there is one. Fails with `refused` if it is invalid, or
 * describes another container.
 */
export function readDefinition(
  name: string,
  metadata: Metadata,
  programs: Programs,
): ResultAsync<Definition | undefined, Failure> {
  return safeTry(async function* () {
    const text = yield* readMetadataFile(metadata, DEFINITION_FILE, programs)
    if (text === '') return ok(undefined)

    const stored = parseDockerJson(text, definitionSchema).unwrapOr(undefined)
    const template = stored && (await parseTemplate(stored.template.file, stored.template.text))
    if (template?.name === name) return ok({template, autostart: stored?.autostart})
    return fail('refused', `${DEFINITION_FILE} in the backup has no valid template for the container ${name}`, {
      hint: 'Restore the files with --to DIR, or choose another backup with --before',
    })
  })
}

/**
 * Restores a container's Unraid template and autostart entry, and returns warnings. Unlike other restores, it does not
 * move the old file to a subfolder, because Unraid reads templates from subfolders too. Returns the failures of
 * `Programs.run`.
 */
export function writeDefinition(
  {host, programs}: Server,
  {autostart, template}: Definition,
): ResultAsync<string[], Failure> {
  const {name, text} = template
  return safeTry(async function* () {
    const templates = yield* readTemplates(host, programs)
    const own = templates.filter((other) => other.name === name)
    const isEqual = own.length === 1 && own[0]?.text === text
    if (!isEqual) {
      // Compare file names case-insensitively, because Unraid stores its templates on a FAT filesystem.
      const isTaken = templates.some(
        (other) => other.name !== name && other.file.toLowerCase() === template.file.toLowerCase(),
      )
      const file = isTaken ? `my-${name}-restored.xml` : template.file
      const paths = [file, ...own.map((other) => other.file)].map((relative) => `${TEMPLATES}/${relative}`)
      const args = ['-c', WRITE_TEMPLATE, String(Buffer.byteLength(text)), ...paths]
      yield* new ResultAsync(programs.run({command: 'sh', args, host}, {input: text}))
    }

    const line = autostart === undefined ? '' : `${name} ${autostart.waitSeconds ?? ''}`.trim()
    yield* query(WRITE_AUTOSTART, ['sh', name, line, autostart?.after.join(' ') ?? ''], host, programs)
    const displaced = isEqual ? [] : own.map(({file}) => `${TEMPLATES}/${file}.replaced`)
    return ok(
      displaced.map((path) => `the Unraid template of ${name} differed from the backup, and was moved to ${path}`),
    )
  })
}
