import {createHash} from 'node:crypto'
import {raw} from 'hono/html'
import {guestNoun, nameOf} from '../../domain/guest.js'
import type {BackupTest, TestResult} from '../../domain/restore-test/result.js'
import {counted} from '../../domain/text/lines.js'
import {formatSize} from '../../domain/text/size.js'
import {formatDuration} from '../../domain/time/duration.js'
import {printable, printableLines} from '../output/text-width.js'
import {REPORT_STYLE} from './report-style.js'

const WORST_FIRST: readonly TestResult[] = ['failed', 'unconfirmed', 'skipped', 'booted']
const MEANINGS: Readonly<Record<TestResult, string>> = {
  failed: 'The restore, the start or a check failed.',
  unconfirmed: 'Started, but nothing proves that it booted.',
  skipped: 'The test could not run.',
  booted: 'Restored, started, and responded.',
}
const CONSOLE_LINES = 16
const CONSOLE_CHARACTERS = 2000

export interface ReportContext {
  /** The name of the cluster or its context. */
  readonly cluster: string
  /** In ms since 1970. */
  readonly now: number
}

/**
 * Returns one HTML document with the worst results first. It embeds its pictures, runs no script and loads nothing.
 * Import this module lazily, because it loads hono.
 */
export function reportHtml(tests: readonly BackupTest[], {cluster, now}: ReportContext): string {
  const styleHash = createHash('sha256').update(REPORT_STYLE).digest('base64')
  const policy = `default-src 'none'; img-src data:; style-src 'sha256-${styleHash}'; base-uri 'none'; form-action 'none'`
  const withResult = (result: TestResult) => tests.filter((test) => test.result === result)
  const results = WORST_FIRST.filter((result) => withResult(result).length > 0)
  const headline = headlineOf(withResult('booted').length, tests.length)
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
            Backup test of <b>{printable(cluster)}</b> · <span class="date">{utcTime(now)}</span>
          </p>
          <h1>{headline}</h1>
          <ul class="totals">
            {results.map((result) => (
              <li class={result}>
                <b>
                  {withResult(result).length} {result}
                </b>
                <small>{MEANINGS[result]}</small>
              </li>
            ))}
          </ul>
        </header>
        <main>
          {results.flatMap(withResult).map((test) => (
            <Card test={test} />
          ))}
        </main>
        <footer class="quiet">
          Created by <code>homelab proxmox backup test</code>, which restores each backup as a temporary guest and
          starts it without a network. The original guests are not changed.
        </footer>
      </body>
    </html>
  )
  return `<!doctype html>\n${String(page)}\n`
}

function headlineOf(booted: number, total: number): string {
  if (total === 0) return 'No backups were tested'
  if (booted < total) return `${booted} of ${counted(total, 'guest')} booted from backup`
  return total === 1 ? 'The guest booted from backup' : `All ${total} guests booted from backup`
}

interface TestProps {
  readonly test: BackupTest
}

function Card({test}: TestProps) {
  const {backup, hint, keptAs, node, reason, restore, result, type, vmid} = test
  return (
    <article class={result}>
      <div>
        <div class="title">
          <h2>{printable(nameOf(test))}</h2>
          <span class="badge">{result}</span>
          <span class="quiet">
            {guestNoun(type)} {vmid}
            {node !== undefined && result !== 'skipped' && `, tested on ${printable(node)}`}
          </span>
        </div>
        <p class="reason">{printableLines(reason)}</p>
        {hint !== undefined && <p class="hint">{printableLines(hint)}</p>}
        <Measurements test={test} />
        <dl class="notes">
          {restore === 'live' && <Note label="Live restore" lines={['Only part of the backup was read.']} />}
          <Note label="Warnings" lines={test.warnings} />
          <Note label="Not in the backup" lines={test.leftOut} />
          <Note label="Removed for the test" lines={test.removed} />
          {keptAs !== undefined && <Note label="Kept as" lines={[`${guestNoun(type)} ${keptAs}`]} />}
          {backup !== undefined && <Note label="Backup" lines={[backup.volume]} />}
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
        <img src={source} alt={`The screen of ${printable(nameOf(test))} at the end of the test`} />
        <small class="enlarge">
          <input type="checkbox" /> Enlarge
        </small>
      </label>
    )
  }

  const text = consoleText.trim().slice(-CONSOLE_CHARACTERS).split('\n').slice(-CONSOLE_LINES).join('\n')
  return text === '' ? <></> : <pre class="screen">{printableLines(text)}</pre>
}

/** The reader of a forwarded report may be in another time zone. */
function utcTime(ms: number): string {
  return `${new Date(ms).toLocaleString('en-GB', {dateStyle: 'long', timeStyle: 'short', timeZone: 'UTC'})} UTC`
}
