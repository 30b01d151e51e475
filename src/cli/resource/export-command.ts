import path from 'node:path'

import {EXIT_CODES} from '../../domain/failure.js'
import {keyOf} from '../../domain/resource/resource.js'
import {ExportService, yamlOf, type Export} from '../../services/resource/export.js'
import type {ResourceKind} from '../../services/resource/kind.js'
import {titleOf} from '../../services/resource/report.js'
import {KINDS} from '../../services/resource/stages.js'
import {BaseCommand} from '../base-command.js'
import {kindRemedy} from './documents.js'
import {ExportFolder, type FileChange} from './export-folder.js'

/** The parts of `export` that deal with files and the terminal. */
export abstract class ExportCommand extends BaseCommand {
  static override baseFlags = BaseCommand.baseFlags

  /** Accepts the name of a kind, or that of its folder: `lxc`, `container` or `containers`. */
  protected kindFor(word: string): ResourceKind {
    const found = KINDS.find(({folder, kind}) => [kind, folder, folder.replace(/s$/, '')].includes(word))
    if (found !== undefined) return found
    return this.fail('usage', `unknown kind "${word}"`, {
      hint: `Start with a kind, as in "export vm web": ${kindRemedy(word)}`,
      details: {field: 'KIND', value: word},
    })
  }

  /** Warns about everything that the export lacks. An incomplete export ends with exit code 9. */
  protected async reportGaps({resources, unreadable}: Export): Promise<void> {
    // One cause, such as an offline node, usually affects many resources.
    const byCause = new Map<string, Set<string>>()
    for (const {failure, id, kind} of unreadable) {
      const title = id === undefined ? `the ${kind} list` : titleOf({kind, id})
      byCause.set(failure.message, (byCause.get(failure.message) ?? new Set<string>()).add(title))
    }

    for (const [cause, titles] of byCause) await this.warning(`cannot read ${[...titles].join(', ')}: ${cause}`)
    if (unreadable.length > 0) this.endWith(EXIT_CODES.partial)
    const pending = resources.filter(({hasPending}) => hasPending).map(({title}) => title)
    if (pending.length > 0) this.note(`the export includes changes that are not in effect yet: ${pending.join(', ')}`)
  }

  protected print({resources}: Export): object {
    const documents = resources.map(({document}) => document)
    const text = documents.map(yamlOf).join('---\n')
    const {stdout} = this.runtime
    // Output for people is cleaned of control characters, which would change the notes in a redirected export.
    if (this.format !== 'table' || stdout.isTTY) return this.present(documents, {text: text.trimEnd(), verbatim: true})
    stdout.write(text)
    return this.present(documents, {text: ''})
  }

  /**
   * Writes the export to a folder, and reports what changed.
   * @param isCovered true for the kinds that were exported completely
   */
  protected async save(
    {resources, unreadable}: Export,
    to: string,
    isCovered: (kind: string) => boolean,
    isPreview: boolean,
  ): Promise<object> {
    const folder = await this.unwrap(ExportFolder.open(path.resolve(this.runtime.cwd, to)))
    const present = new Set(resources.map(keyOf))
    const unseen = folder.exported().filter((resource) => isCovered(resource.kind) && !present.has(keyOf(resource)))
    const deleted = await this.unwrap((await this.use(ExportService)).missing(unseen))
    const planned = folder.plan(resources, deleted)
    this.unwrap(folder.checkLinks(planned))
    if (!isPreview) this.unwrap(folder.write(planned, this.environment.unique()))

    const files = planned.map(({action, file, id, kind}): FileChange => ({file: path.join(to, file), action, kind, id}))
    const gaps = unreadable.map(({failure, id, kind}) => ({kind, id, code: failure.kind, message: failure.message}))
    return this.present(
      {...(isPreview && {dryRun: true}), files, unreadable: gaps},
      {text: filesText(files, to, isPreview)},
    )
  }
}

function filesText(files: readonly FileChange[], to: string, isPreview: boolean): string {
  // A first export creates every file, which needs no list.
  const isFirst = !isPreview && files.every(({action}) => action === 'created')
  const listed = isFirst ? [] : files.filter(({action}) => action !== 'unchanged')
  const lines = listed.map(
    ({action, file}) => `${action.padEnd(7)} ${file}${action === 'kept' ? ' (not written by export)' : ''}`,
  )
  const counts = ['created', 'updated', 'removed', 'kept', 'unchanged'].flatMap((word) => {
    const count = files.filter(({action}) => action === word).length
    return count === 0 ? [] : `${count} ${word}`
  })
  return [...lines, `${isPreview ? 'dry run for' : 'files in'} ${to}: ${counts.join(', ') || 'none'}`].join('\n')
}
