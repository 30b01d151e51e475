import {shellWord} from '../../../../domain/text/shell-words.js'
import {formatSize} from '../../../../domain/text/size.js'
import type {Folder} from '../../../restore/browse/folders.js'
import {servicePath} from '../components/links.js'
import {Page} from '../components/layout.js'
import type {PageClock} from '../data/page-clock.js'
import type {Choice} from '../../../restore/choice.js'

interface FilesProps {
  readonly service: string
  readonly choice: Choice
  readonly folder: Folder
  readonly clock: PageClock
}

const MAX_SHOWN = 1000

const inFolder = (folder: string, name: string): string => `${folder === '/' ? '' : folder}/${name}`

export function FilesPage({choice, clock, folder: {entries, path: folder}, service}: FilesProps) {
  const {id, time} = choice.backup
  const link = (page: string, path: string): string =>
    `${servicePath(service, page)}?${new URLSearchParams({backup: id, path}).toString()}`
  const segments = folder.split('/').filter((segment) => segment !== '')
  return (
    <Page title={`Files of ${service}`} section="/">
      <h1>
        Files of <a href={servicePath(service)}>{service}</a>
      </h1>
      <p class="quiet" title={id}>
        Backup from {clock.dateAndAge(time)}
      </p>
      {[choice.skipped, choice.problem].map((warning) => warning && <p>Warning: {warning}</p>)}
      <nav class="breadcrumbs" aria-label="Folder">
        <a href={link('files', '/')}>/</a>
        {segments.map((segment, index) => (
          <a href={link('files', `/${segments.slice(0, index + 1).join('/')}`)}>{segment}</a>
        ))}
      </nav>
      {entries.length === 0 && <p>This folder is empty.</p>}
      {entries.length > 0 && (
        <table>
          <thead>
            <tr>
              <th scope="col">Name</th>
              <th scope="col" class="number">
                Size
              </th>
              <td />
            </tr>
          </thead>
          <tbody>
            {entries.slice(0, MAX_SHOWN).map(({isFolder, name, sizeBytes}) => {
              const path = inFolder(folder, name)
              return (
                <tr>
                  <td class="text">{isFolder ? <a href={link('files', path)}>{name}/</a> : name}</td>
                  <td class="number">{sizeBytes !== undefined && formatSize(sizeBytes)}</td>
                  <td class="number">
                    <a href={link('download', path)} aria-label={`Download ${name}`}>
                      Download
                    </a>
                  </td>
                </tr>
              )
            })}
          </tbody>
        </table>
      )}
      {entries.length > MAX_SHOWN && (
        <p>
          {entries.length - MAX_SHOWN} more entries are not shown. To list them all, run{' '}
          <code>
            homelab autopilot backup files {service} --path {shellWord(folder)}
          </code>
        </p>
      )}
    </Page>
  )
}
