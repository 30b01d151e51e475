import {homelab} from '../../../../domain/text/advice.js'
import {counted} from '../../../../domain/text/lines.js'
import {formatSize} from '../../../../domain/text/size.js'
import {problemOf} from '../../../backup/catalog/verdict.js'
import {isExternalBackup, leftOutNotes} from '../../../backup/external.js'
import type {Match, SearchResult} from '../../../restore/browse/search.js'
import {Text, Warnings} from '../components/advice.js'
import {State} from '../components/indicators.js'
import {Page} from '../components/layout.js'
import {actionUrl, servicePath} from '../components/links.js'
import type {PageClock} from '../data/page-clock.js'
import {selectionFields} from '../selection.js'
import {Headings, MAX_SHOWN, OnlyDownloads, pageUrl, SearchForm} from './files.js'

interface SearchProps {
  readonly service: string
  readonly pattern: string
  /** Undefined if the pattern is empty. */
  readonly found: SearchResult | undefined
  /** Returns the action that restores a match at its own path, if there is one. */
  readonly actionFor: (match: Match) => 'restore-in-place' | 'restore' | undefined
  readonly clock: PageClock
}

/** Lists the versions of the files with a name. Its restore links only open a preview, which the user then confirms. */
export function SearchPage({found, ...props}: SearchProps) {
  const {pattern, service} = props
  const {gaps = [], leftOut = [], matches = [], searched = 0, warnings = []} = found ?? {}
  return (
    <Page title={`Find a file of ${service}`} section="/" isStatic>
      <h1>
        Find a file of <a href={servicePath(service)}>{service}</a>
      </h1>
      <SearchForm service={service} pattern={pattern} />
      <Warnings texts={[...gaps, ...warnings]} />
      {leftOutNotes(leftOut, pattern).map((note) => (
        <p>
          <Text text={note} />
        </p>
      ))}
      {found && (
        <p class="quiet">
          {counted(matches.length, 'result')} in {counted(searched, 'backup')}.
        </p>
      )}
      {matches.length > 0 && (
        <div class="files">
          <table>
            <Headings first="Path" second="Size" />
            <tbody>
              {matches.slice(0, MAX_SHOWN).map((match) => (
                <MatchRow {...props} match={match} />
              ))}
            </tbody>
          </table>
        </div>
      )}
      {matches.some(({backup}) => isExternalBackup(backup)) && <OnlyDownloads />}
      {matches.length > MAX_SHOWN && (
        <p>
          {matches.length - MAX_SHOWN} more results are not shown. To list them all, run{' '}
          <Text text={homelab`autopilot backup find ${pattern} ${service}`} />
        </p>
      )}
    </Page>
  )
}

function MatchRow({actionFor, clock, match, service}: Omit<SearchProps, 'found'> & {readonly match: Match}) {
  const {backup, isDeleted, modifiedAt, path, sizeBytes, type} = match
  const action = actionFor(match)
  const selection = {backup: backup.id, ...selectionFields([path])}
  return (
    <tr>
      <td class="text">
        {type === 'directory' ? <a href={pageUrl(service, 'files', backup.id, path)}>{path}/</a> : path}{' '}
        {isDeleted && <State tone="warn">deleted</State>}
        <p class="detail" title={backup.id}>
          {modifiedAt !== undefined && `Modified ${clock.text(modifiedAt * 1000)}. `}
          Last backed up {clock.dateAndAge(backup.time)}
          {backup.from && ` by ${backup.from}`}. {problemOf(backup) && 'That backup has a problem.'}
        </p>
      </td>
      <td class="number">{sizeBytes !== undefined && formatSize(sizeBytes)}</td>
      <td class="number">
        <a href={pageUrl(service, 'download', backup.id, path)}>Download</a>{' '}
        {action && <a href={actionUrl(service, action, selection)}>Restore</a>}
      </td>
    </tr>
  )
}
