import type {Result} from 'neverthrow'
import {compact} from '../../../../domain/compact.js'
import type {Failure} from '../../../../domain/failure.js'
import {homelab} from '../../../../domain/text/advice.js'
import {counted} from '../../../../domain/text/lines.js'
import {formatSize} from '../../../../domain/text/size.js'
import {shortBackupId} from '../../../backup/catalog/selection.js'
import {isExternalBackup} from '../../../backup/external.js'
import type {DeletedEntries, DeletedEntry, DeletedFiles} from '../../../restore/browse/deleted.js'
import type {Folder, FolderEntry} from '../../../restore/browse/folders.js'
import type {Choice, Question} from '../../../restore/choice.js'
import {questionTexts} from '../../../restore/question.js'
import {Text, Warnings} from '../components/advice.js'
import {Form} from '../components/form.js'
import {State} from '../components/indicators.js'
import {Page} from '../components/layout.js'
import {actionUrl, filesUrl, servicePath} from '../components/links.js'
import type {PageClock} from '../data/page-clock.js'
import {pathField, selectionFields} from '../selection.js'

interface FilesProps {
  readonly service: string
  readonly choice: Choice
  readonly folder: Folder
  /** Undefined if the service cannot put back single files. */
  readonly deleted: Result<DeletedFiles, Failure> | undefined
  readonly isSearchable: boolean
  readonly clock: PageClock
}

export const MAX_SHOWN = 1000

const inFolder = (folder: string, name: string): string => `${folder === '/' ? '' : folder}/${name}`

export function pageUrl(
  service: string,
  page: 'download' | 'files' | 'versions',
  backup: string,
  path: string,
): string {
  return `${servicePath(service, page)}?${new URLSearchParams({backup, path}).toString()}`
}

interface QuestionProps extends Pick<FilesProps, 'clock' | 'service'> {
  readonly question: Question
  readonly page: 'download' | 'files'
  readonly path: string | undefined
}

/** Asks which backup to open. The links of the file pages name their backup, which would settle a doubt unasked. */
export function BackupQuestionPage({clock, page, path, question, service}: QuestionProps) {
  const {options, reasons} = questionTexts(question, (time) => clock.dateAndAge(time))
  const link = (backup: string): string =>
    path === undefined ? filesUrl(service, backup) : pageUrl(service, page, backup, path)
  return (
    <Page title={`Files of ${service}`} section="/" isStatic>
      <h1>Which backup of {service}?</h1>
      {reasons.map((reason) => (
        <p>{reason}</p>
      ))}
      {options.map(({choice, text}) => (
        <p>
          <a href={link(choice.backup.id)}>{text}</a>
        </p>
      ))}
    </Page>
  )
}

export function OnlyDownloads() {
  return <p class="quiet">Your own restic snapshots are never restored in place. Download their files instead.</p>
}

export function SearchForm({pattern, service}: {readonly service: string; readonly pattern?: string}) {
  return (
    <form class="filter" role="search" action={servicePath(service, 'find')}>
      <input type="search" name="q" value={pattern} placeholder="Part of a file name" aria-label="File name" required />
      <button type="submit" class="secondary">
        Search all backups
      </button>
    </form>
  )
}

export function FilesPage({
  choice,
  clock,
  deleted,
  folder: {entries, path: folder},
  isSearchable,
  service,
}: FilesProps) {
  const {backup} = choice
  const link = (path: string): string => pageUrl(service, 'files', backup.id, path)
  const segments = folder.split('/').filter((segment) => segment !== '')
  const {found = [], unsearched = 0, warnings = []} = deleted?.unwrapOr(undefined) ?? {}
  const [own = {backup, entries: []}, ...earlier] = found
  const unknown = deleted?.isErr() ? `cannot tell which files were deleted: ${deleted.error.message}` : undefined
  const marked = new Set(own.entries.map(({name}) => name))
  // Deleted entries come first, so that they are not lost in a long folder.
  const rows = entries.toSorted((a, b) => Number(marked.has(b.name)) - Number(marked.has(a.name)))
  return (
    <Page title={`Files of ${service}`} section="/" isStatic>
      <h1>
        Files of <a href={servicePath(service)}>{service}</a>
      </h1>
      {isSearchable && <SearchForm service={service} />}
      <nav class="breadcrumbs" aria-label="Folder">
        <a href={link('/')}>/</a>
        {segments.map((segment, index) => (
          <a href={link(`/${segments.slice(0, index + 1).join('/')}`)}>{segment}</a>
        ))}
      </nav>
      <Warnings texts={compact([...choice.warnings, unknown, ...warnings])} />
      {isExternalBackup(backup) && <OnlyDownloads />}
      <p class="quiet">To see the earlier versions of a file, click its name.</p>
      {found.filter((list) => list.entries.length > 0).length > 1 && (
        <p>Several backups have deleted files. Restore from the newest one first, to get the latest versions.</p>
      )}
      {earlier
        .filter((older) => older.entries.length > 0)
        .map((older) => (
          <FileList
            title={`Deleted earlier, but in the backup from ${clock.dateAndAge(older.backup.time)}`}
            service={service}
            folder={folder}
            rows={older.entries}
            deleted={older}
          />
        ))}
      <FileList
        title={`Backup from ${clock.dateAndAge(backup.time)}`}
        service={service}
        folder={folder}
        rows={rows}
        deleted={own}
      />
      {unsearched > 0 && (
        <p>
          <a href={`${link(folder)}&search=all`}>Search {counted(unsearched, 'older backup')} for deleted files</a>
        </p>
      )}
    </Page>
  )
}

interface FileListProps {
  readonly title: string
  readonly service: string
  readonly folder: string
  readonly rows: readonly FolderEntry[]
  readonly deleted: DeletedEntries
}

/** Lists a folder of one backup. Its form only opens the preview of a restore, which the user then confirms. */
function FileList({deleted: {backup, entries}, folder, rows, service, title}: FileListProps) {
  const marks = new Map(entries.map((entry) => [entry.name, entry]))
  return (
    <Form class="files" action={actionUrl(service, 'restore')} values={{backup: backup.id, path: '', preview: ''}}>
      <h2 title={backup.id}>{title}</h2>
      {rows.length === 0 && <p>This folder is empty.</p>}
      {rows.length > 0 && (
        <table>
          <Headings first="Name" second="Size" />
          <tbody>
            {rows.slice(0, MAX_SHOWN).map(({equalNames, isFolder, name, sizeBytes}, index) => {
              const path = inFolder(folder, name)
              const mark = marks.get(name)
              return (
                <tr>
                  <td class="text">
                    {mark && <input type="checkbox" {...pathField(path, index)} aria-label={`Select ${name}`} />}
                    {isFolder ? (
                      <a href={pageUrl(service, 'files', backup.id, path)}>{name}/</a>
                    ) : (
                      <a href={pageUrl(service, 'versions', backup.id, path)}>{name}</a>
                    )}{' '}
                    {equalNames && <small>{equalNames} files whose names are not UTF-8 </small>}
                    {mark && <State tone="warn">{markText(mark)}</State>}
                  </td>
                  <td class="number">{sizeBytes !== undefined && formatSize(sizeBytes)}</td>
                  <td class="number">
                    <a href={pageUrl(service, 'download', backup.id, path)} aria-label={`Download ${name}`}>
                      Download
                    </a>
                  </td>
                </tr>
              )
            })}
          </tbody>
        </table>
      )}
      {rows.length > MAX_SHOWN && (
        <p>
          {rows.length - MAX_SHOWN} more entries are not shown. To list them all, run{' '}
          <Text
            text={homelab`autopilot backup files ${service} --backup ${shortBackupId(backup.id)} --path ${folder}`}
          />
        </p>
      )}
      {entries.length > 0 && (
        <p class="actions">
          <button type="submit">Restore selected</button>
          <a href={actionUrl(service, 'restore', {backup: backup.id, ...selectionFields([folder])})}>
            Restore all deleted
          </a>
        </p>
      )}
    </Form>
  )
}

function markText({files, isFolder, isGone}: DeletedEntry): string {
  if (!isFolder) return files > 1 ? `${files} deleted` : 'deleted'
  if (isGone) return `deleted, ${counted(files, 'file')}`
  return files === 0 ? 'empty folders deleted' : `${counted(files, 'file')} deleted`
}

/** The head of a table of files: a name, a number, and a column for buttons. */
export function Headings({first, second}: {readonly first: string; readonly second: string}) {
  return (
    <thead>
      <tr>
        <th scope="col">{first}</th>
        <th scope="col" class="number">
          {second}
        </th>
        <td />
      </tr>
    </thead>
  )
}
