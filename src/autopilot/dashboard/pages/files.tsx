import {formatSize} from '../../../domain/text/size.js'
import type {Backup} from '../../catalog/selection.js'
import {pathOf} from './action.js'
import {Page} from './layout.js'
import type {PageClock} from './parts.js'

interface StoredFile {
  /** Absolute path in the backup. */
  readonly path: string
  readonly type: string
  readonly sizeBytes?: number
}

interface Entry {
  readonly name: string
  readonly isFolder: boolean
  readonly sizeBytes: number
}

interface FilesProps {
  readonly service: string
  readonly backup: Pick<Backup, 'id' | 'time'>
  readonly files: readonly StoredFile[]
  readonly clock: PageClock
  /** The folder that is shown; by default the first one that has more than another folder. */
  readonly folder?: string | undefined
}

const MOST_SHOWN = 1000

/** Returns what is in a folder: folders first, with the size of everything in them. */
export function entriesOf(files: readonly StoredFile[], folder: string): readonly Entry[] {
  const start = folder === '/' ? '/' : `${folder}/`
  const entries = new Map<string, Entry>()
  for (const {path, sizeBytes = 0, type} of files) {
    if (!path.startsWith(start) || path === start) continue
    const [name = '', ...below] = path.slice(start.length).split('/')
    const known = entries.get(name)
    const isFolder = below.length > 0 || type === 'directory' || known?.isFolder === true
    entries.set(name, {name, isFolder, sizeBytes: sizeBytes + (known?.sizeBytes ?? 0)})
  }

  return [...entries.values()].sort(
    (a, b) => Number(b.isFolder) - Number(a.isFolder) || a.name.localeCompare(b.name, 'en', {numeric: true}),
  )
}

function firstFolder(files: readonly StoredFile[], folder = '/'): string {
  const [only, ...others] = entriesOf(files, folder)
  return only?.isFolder === true && others.length === 0 ? firstFolder(files, inFolder(folder, only.name)) : folder
}

const inFolder = (folder: string, name: string): string => `${folder === '/' ? '' : folder}/${name}`

export function FilesPage({backup: {id, time}, clock, files, folder = firstFolder(files), service}: FilesProps) {
  const entries = entriesOf(files, folder)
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
            {entries.slice(0, MOST_SHOWN).map(({isFolder, name, sizeBytes}) => {
              const path = inFolder(folder, name)
              return (
                <tr>
                  <td class="text">{isFolder ? <a href={link('files', path)}>{name}/</a> : name}</td>
                  <td class="number">{formatSize(sizeBytes)}</td>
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
      {entries.length > MOST_SHOWN && (
        <p>
          And {entries.length - MOST_SHOWN} more. To list all: <code>homelab autopilot backup files {service}</code>
        </p>
      )}
    </Page>
  )
}
