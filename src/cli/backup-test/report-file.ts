import type {BackupTest} from '../../domain/restore-test/result.js'
import type {BaseCommand} from '../base-command.js'
import {localSink} from '../process/local-file.js'

/** The file name if `--report` names a folder. */
const REPORT_NAME = 'backup-test.html'

/** Ends the command with `usage` if the report could not be written after the tests. */
export async function checkReportWritable(command: BaseCommand, file: string): Promise<void> {
  if (file === '-') command.fail('usage', '--report: invalid value "-"', {hint: 'Name a file, e.g. report.html'})

  const {sink} = await command.unwrap(
    localSink(command.runtime, file, REPORT_NAME).mapErr((failed) => ({
      ...failed,
      hint: 'Choose another path for --report',
    })),
  )
  await sink.discard()
}

/** Writes the HTML report. An earlier file is replaced only by a complete one. */
export async function writeReport(command: BaseCommand, file: string, tests: readonly BackupTest[]): Promise<void> {
  const {reportHtml} = await import('./report.js')
  const html = reportHtml(tests, {cluster: (await command.settings()).name, now: command.runtime.now()})
  await saveReport(command, file, html)
}

/** Saves a rendered report, as `writeReport` does. */
export async function saveReport(command: BaseCommand, file: string, html: string): Promise<void> {
  const {path, sink} = await command.unwrap(localSink(command.runtime, file, REPORT_NAME))
  await sink.write(Buffer.from(html))
  await command.unwrap(sink.commit())
  command.note(`wrote the report to ${path}`)
}
