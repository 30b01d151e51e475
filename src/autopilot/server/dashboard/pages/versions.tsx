import {formatSize} from '../../../../domain/text/size.js'
import {problemOf} from '../../../backup/catalog/verdict.js'
import {isExternalBackup} from '../../../backup/external.js'
import type {Versions} from '../../../platforms/files/versions.js'
import {Warnings} from '../components/advice.js'
import {State} from '../components/indicators.js'
import {Page} from '../components/layout.js'
import {actionUrl, servicePath} from '../components/links.js'
import type {PageClock} from '../data/page-clock.js'
import {selectionFields} from '../selection.js'
import {OnlyDownloads, pageUrl} from './files.js'

interface VersionsProps extends Versions {
  readonly service: string
  readonly path: string
  /** False if single files of the service cannot be restored in place. */
  readonly canRestore: boolean
  readonly clock: PageClock
}

/** Lists the backups in which a file differs. Its restore links only open a preview, which the user then confirms. */
export function VersionsPage({canRestore, clock, path, service, versions, warnings}: VersionsProps) {
  return (
    <Page title={`Versions of a file of ${service}`} section="/" isStatic>
      <h1>
        Versions of a file of <a href={servicePath(service)}>{service}</a>
      </h1>
      <p>
        <code>{path}</code>
      </p>
      <Warnings texts={warnings} />
      {versions.length === 0 && <p>No backup has this file.</p>}
      {versions.length > 0 && (
        <div class="files">
          <table>
            <thead>
              <tr>
                <th scope="col">Last backed up</th>
                <th scope="col" class="number">
                  Size
                </th>
                <td />
                <td />
              </tr>
            </thead>
            <tbody>
              {versions.map(({backup, sizeBytes}) => (
                <tr>
                  <td class="text" title={backup.id}>
                    {clock.dateAndAge(backup.time)} {problemOf(backup) && <State tone="warn">has a problem</State>}{' '}
                    <small>{backup.from}</small>
                  </td>
                  <td class="number">{formatSize(sizeBytes)}</td>
                  <td class="number">
                    <a href={pageUrl(service, 'download', backup.id, path)}>Download</a>
                  </td>
                  <td class="number">
                    {canRestore && !isExternalBackup(backup) && (
                      <a href={actionUrl(service, 'restore-in-place', {backup: backup.id, ...selectionFields([path])})}>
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
      {versions.some(({backup}) => isExternalBackup(backup)) && <OnlyDownloads />}
    </Page>
  )
}
