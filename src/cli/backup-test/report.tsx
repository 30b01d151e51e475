import {createHash} from 'node:crypto'
import {raw} from 'hono/html'
import type {GuestAudit} from '../../domain/audit/report.js'
import {guestNoun, guestNameOrId} from '../../domain/guest.js'
import type {BackupTest} from '../../domain/restore-test/result.js'
import {formatSize} from '../../domain/text/size.js'
import {formatDuration} from '../../domain/time/duration.js'
import {formatTimeWithZone} from '../../domain/time/format.js'
import {printable, printableLines} from '../output/text-width.js'
import {headlineOf, reportRows, TONES, WORST_FIRST, type ReportRow, type RowState} from './report-rows.js'
import {REPORT_STYLE} from './report-style.js'

/** The states that do not read well after a number. */
const AFTER_COUNT: Partial<Record<RowState, string>> = {
  'no backup': 'without a backup',
  'backup problem': 'with a backup problem',
  'data left out': 'with data left out',
}
const DETAIL_CHARACTERS = 160
const CONSOLE_LINES = 16
const CONSOLE_CHARACTERS = 2000

interface ReportContext {
  /** The name of the cluster or its context. */
  readonly cluster: string
  /** In ms since 1970. */
  readonly now: number
  /** The guests of the audit. With them, the report also shows guests without a test, and the audit's problems. */
  readonly guests?: readonly GuestAudit[] | undefined
}

/**
 * Returns one HTML document that starts with a table of all guests, worst first. It embeds its pictures, runs no script
 * and loads nothing. Import this module lazily, because it loads hono.
 */
export function reportHtml(tests: readonly BackupTest[], {cluster, guests = [], now}: ReportContext): string {
  const styleHash = createHash('sha256').update(REPORT_STYLE).digest('base64')
  const policy = `default-src 'none'; img-src data:; style-src 'sha256-${styleHash}'; base-uri 'none'; form-action 'none'`
  const rows = reportRows(tests, guests)
  const totals = WORST_FIRST.map((state) => ({state, count: rows.filter((row) => row.state === state).length}))
  const headline = printable(headlineOf(rows))
  const page = (
    <html lang="en">
      <head>
        <meta charset="utf-8" />
        <meta http-equiv="Content-Security-Policy" content={policy} />
        <meta name="viewport" content="width=device-width, initial-scale=1" />
        <title>{`${printable(cluster)}: ${headline}`}</title>
        <style>{raw(REPORT_STYLE)}</style>
      </head>
      <body>
        <header>
          <p class="quiet">
            Backup tests of <b>{printable(cluster)}</b> · <span class="date">{formatTimeWithZone(now)}</span>
          </p>
          <h1>{headline}</h1>
          <ul class="totals">
            {totals
              .filter(({count}) => count > 0)
              .map(({count, state}) => (
                <li class={`state ${TONES[state]}`}>
                  {count} {AFTER_COUNT[state] ?? state}
                </li>
              ))}
          </ul>
        </header>
        <main>
          {rows.length > 0 && <GuestTable rows={rows} now={now} />}
          {tests.length > 0 && <h2>Tests</h2>}
          {rows.map((row, index) => row.test && <Card id={`test-${index}`} row={row} test={row.test} />)}
        </main>
        <footer class="quiet">
          Each test restores a backup as a temporary guest, and starts it without a network. The original guests are not
          changed. Unconfirmed means that the guest started, but nothing proves that it booted.
        </footer>
      </body>
    </html>
  )
  return `<!doctype html>\n${String(page)}\n`
}

function GuestTable({now, rows}: {readonly rows: readonly ReportRow[]; readonly now: number}) {
  return (
    <table>
      <thead>
        <tr>
          <th>Guest</th>
          <th>Result</th>
          <th>Tested</th>
          <th>Backup made</th>
        </tr>
      </thead>
      <tbody>
        {rows.map(({backupTime, detail, guest, state, test}, index) => (
          <tr class={TONES[state]}>
            <th scope="row">
              {test === undefined ? (
                printable(guestNameOrId(guest))
              ) : (
                <a href={`#test-${index}`}>{printable(guestNameOrId(guest))}</a>
              )}
              <small>
                {guestNoun(guest.type)} {guest.vmid}
              </small>
            </th>
            <td class="result">
              <span class="state">{state}</span>
              <small>{shortened(printable(detail))}</small>
            </td>
            <Age label="Tested" time={test?.result === 'skipped' ? undefined : test?.testedAt} now={now} />
            <Age label="Backup made" time={backupTime} now={now} />
          </tr>
        ))}
      </tbody>
    </table>
  )
}

/** The label replaces the table's header on a narrow screen. */
function Age({label, now, time}: {readonly label: string; readonly time: string | undefined; readonly now: number}) {
  if (time === undefined) return <td class="age" />

  const ms = Date.parse(time)
  const [age] = formatDuration((now - ms) / 1000).split(' ')
  return (
    <td class="age" title={formatTimeWithZone(ms)}>
      <small>{label} </small>
      {now - ms < 60_000 ? 'just now' : `${age} ago`}
    </td>
  )
}

function shortened(text: string): string {
  return text.length > DETAIL_CHARACTERS ? `${text.slice(0, DETAIL_CHARACTERS)}…` : text
}

interface TestProps {
  readonly test: BackupTest
}

function Card({id, row, test}: TestProps & {readonly id: string; readonly row: ReportRow}) {
  const {backup, hint, keptAs, node, reason, restore, result, type, vmid} = test
  return (
    <article id={id} class={TONES[row.state]}>
      <div>
        <div class="title">
          <h3>{printable(guestNameOrId(row.guest))}</h3>
          <span class="state">{row.state}</span>
          <span class="quiet">
            {guestNoun(type)} {vmid}
            {node !== undefined && result !== 'skipped' && `, tested on ${printable(node)}`}
          </span>
        </div>
        <p class="reason">{printableLines(reason)}</p>
        {hint !== undefined && <p class="hint">{printableLines(String(hint))}</p>}
        <Measurements test={test} />
        <dl class="notes">
          {restore === 'live' && <Note label="Live restore" lines={['Only part of the backup was read.']} />}
          <Note label="Warnings" lines={test.warnings.map(String)} />
          <Note label="Not in the backup" lines={test.leftOut} />
          <Note label="Removed for the test" lines={test.removed} />
          {keptAs !== undefined && <Note label="Kept as" lines={[`${guestNoun(type)} ${keptAs}`]} />}
          {backup !== undefined && <Note label="Backup" lines={[backup.volume]} />}
          <Note label="Test" lines={[`${result}, ${formatTimeWithZone(test.testedAt)}`]} />
        </dl>
      </div>
      <Screen test={test} />
    </article>
  )
}

function Measurements({test: {backup, bootSeconds, restore, restoreSeconds, testedAt}}: TestProps) {
  if (backup === undefined) return <></>

  const ageSeconds = Math.max(0, Date.parse(testedAt) - Date.parse(backup.time)) / 1000
  return (
    <dl class="measurements">
      <Measurement label="Backup age" value={ageSeconds} />
      <Measurement label="Size" value={backup.sizeBytes} format={formatSize} />
      <Measurement label={restore === 'full' ? 'Full restore' : 'Restore'} value={restoreSeconds} />
      <Measurement label="Boot" value={bootSeconds} />
    </dl>
  )
}

interface MeasurementProps {
  readonly label: string
  readonly value: number | undefined
  readonly format?: (value: number) => string
}

function Measurement({format = formatDuration, label, value}: MeasurementProps) {
  if (value === undefined) return <></>
  return (
    <div>
      <dt>{label}</dt>
      <dd>{format(value)}</dd>
    </div>
  )
}

function Note({label, lines}: {readonly label: string; readonly lines: readonly string[]}) {
  if (lines.length === 0) return <></>
  return (
    <>
      <dt>{label}</dt>
      {lines.map((line) => (
        <dd>{printable(line)}</dd>
      ))}
    </>
  )
}

/** The screenshot, or else the end of the console text. */
function Screen({test}: TestProps) {
  const {consoleText = '', screenshot} = test
  if (screenshot !== undefined) {
    const source = `data:image/png;base64,${Buffer.from(screenshot).toString('base64')}`
    return (
      <label class="screen">
        <img src={source} alt={`The screen of ${printable(guestNameOrId(test))} at the end of the test`} />
        <small class="enlarge">
          <input type="checkbox" /> Enlarge
        </small>
      </label>
    )
  }

  const text = consoleText.trim().slice(-CONSOLE_CHARACTERS).split('\n').slice(-CONSOLE_LINES).join('\n')
  return text === '' ? <></> : <pre class="screen">{printableLines(text)}</pre>
}
