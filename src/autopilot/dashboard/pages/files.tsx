import {shellWord} from '../../../domain/text/shell-words.js'
import {formatSize} from '../../../domain/text/size.js'
import type {Folder} from '../../browse/folders.js'
import type {Backup} from '../../catalog/selection.js'
import {pathOf} from './action.js'
import {Page} from '../components/layout.js'
import type {PageClock} from '../components/indicators.js'

interface FilesProps {
  readonly service: string
  readonly backup: Pick<Backup, 'id' | 'time'>
  readonly folder: Folder
  readonly clock: PageClock
}

const MAX_SHOWN = 1000

const inFolder = (folder: string, name: string): string => `${folder === '/' ? '' : folder}/${name}`

export function FilesPage({backup: {id, time}, clock, folder: {entries, path: folder}, service}: FilesProps) {
  const link = (page: string, path: string): string =>
    `${pathOf(service, page)}?${new URLSearchParams({backup: id, path}).toString()}`
  const parts = folder.split('/').filter((part) => part !== '')
  return (
    <Page title={`Files of ${service}`} section="/">
      <h1>
        Files of <a href={pathOf(service)}>{service}</a>
      </h1>
      <p class="quiet" title={id}>
        As they were on {clock.text(time)}
      </p>
      <nav class="path" aria-label="Folder">
        <a href={link('files', '/')}>/</a>
        {parts.map((part, at) => (
          <a href={link('files', `/${parts.slice(0, at + 1).join('/')}`)}>{part}</a>
        ))}
      </nav>
      {entries.length === 0 && <p>Nothing is in this folder.</p>}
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
          And {entries.length - MAX_SHOWN} more. To list all:{' '}
          <code>
            homelab autopilot backup files {service} --path {shellWord(folder)}
          </code>
        </p>
      )}
    </Page>
  )
}
