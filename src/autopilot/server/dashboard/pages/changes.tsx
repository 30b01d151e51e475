import {homelab} from '../../../../domain/text/advice.js'
import {formatSize} from '../../../../domain/text/size.js'
import {shortBackupId} from '../../../backup/catalog/selection.js'
import {countsText} from '../../../backup/changes/diff.js'
import {totalsText, type BackupDiff} from '../../../restore/browse/diff.js'
import {Text, Warnings} from '../components/advice.js'
import {State} from '../components/indicators.js'
import {Page} from '../components/layout.js'
import {actionUrl, changesUrl, servicePath} from '../components/links.js'
import type {PageClock} from '../data/page-clock.js'
import {selectionFields} from '../selection.js'
import {Headings, MAX_SHOWN, pageUrl} from './files.js'

interface ChangesProps {
  readonly service: string
  readonly diff: BackupDiff
  /** The only folder that was compared. */
  readonly path: string | undefined
  /** True if a deleted file can be put back. */
  readonly canRestore: (path: string) => boolean
  readonly warnings: readonly string[]
  readonly clock: PageClock
}

const MAX_FOLDERS = 20

/** Shows how a backup differs from the one before it: first by folder, then file by file. */
export function ChangesPage({canRestore, clock, diff, path: scope, service, warnings}: ChangesProps) {
  const {earlier, files, later, totals} = diff
  const folders = diff.byFolder()
  const scopeWords = scope === undefined ? [] : ['--path', scope]
  return (
    <Page title={`Changes of ${service}`} section="/" isStatic>
      <h1>
        Changes of <a href={servicePath(service)}>{service}</a>
      </h1>
      <p>
        {earlier === undefined
          ? `The backup from ${clock.dateAndAge(later.time)} has no earlier one, so all its files count as added.`
          : `From the backup of ${clock.dateAndAge(earlier.time)} to that of ${clock.dateAndAge(later.time)}.`}
      </p>
      <Warnings texts={warnings} />
      {scope !== undefined && (
        <p>
          Only in <code>{scope}</code>. <a href={changesUrl(service, later.id)}>Show all folders</a>
        </p>
      )}
      <p>{files.length === 0 ? 'No file has changed.' : `${totalsText(totals)}.`}</p>
      {folders.length > 1 && (
        <div class="files">
          <h2>Folders with the most new data</h2>
          <table>
            <Headings first="Folder" second="New data" />
            <tbody>
              {folders.slice(0, MAX_FOLDERS).map((folder) => (
                <tr>
                  <td class="text">
                    <a href={changesUrl(service, later.id, folder.path)}>{folder.path}</a>
                    <p class="detail">{countsText(folder)}</p>
                  </td>
                  <td class="number">{formatSize(folder.newBytes)}</td>
                  <td />
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
      {files.length > 0 && (
        <div class="files">
          <h2>Files</h2>
          <table>
            <Headings first="Path" second="Size" />
            <tbody>
              {files.slice(0, MAX_SHOWN).map(({change, path, sizeBytes}) => (
                <tr>
                  <td class="text">
                    {change === 'changed' ? <a href={pageUrl(service, 'versions', later.id, path)}>{path}</a> : path}{' '}
                    {change === 'deleted' ? <State tone="warn">deleted</State> : <span class="quiet">{change}</span>}
                  </td>
                  <td class="number">{sizeBytes !== undefined && formatSize(sizeBytes)}</td>
                  <td class="number">
                    {change === 'deleted' && canRestore(path) && (
                      <a href={actionUrl(service, 'restore', {backup: earlier!.id, ...selectionFields([path])})}>
                        Restore
                      </a>
                    )}
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
      {files.length > MAX_SHOWN && (
        <p>
          {files.length - MAX_SHOWN} more files are not shown. To list them all, run{' '}
          <Text text={homelab`autopilot backup diff ${service} --backup ${shortBackupId(later.id)} ${scopeWords}`} />
        </p>
      )}
    </Page>
  )
}
