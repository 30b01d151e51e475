import {ListCommand} from './list-command.js'
import {terminalWidth, wrapHelp} from './output/wrap.js'

/** Help is wrapped also in a pipe, as oclif does, because it is usually read in a pager. */
const DEFAULT_WIDTH = 80

/** Base of help topics that explain a list of terms. A table would cut the explanations off, so they are wrapped. */
export abstract class HelpListCommand<Row extends object> extends ListCommand<Row> {
  protected abstract readonly termHeader: string

  protected abstract explain(row: Row): {readonly term: string; readonly meaning: string}

  protected override textOf(rows: readonly Row[]): string {
    const entries = [{term: this.termHeader, meaning: 'MEANING'}, ...rows.map((row) => this.explain(row))]
    const indent = Math.max(...entries.map(({term}) => term.length)) + 2
    const width = (terminalWidth(this.runtime.stdout) ?? DEFAULT_WIDTH) - indent
    const lines = entries.flatMap(({meaning, term}) =>
      wrapHelp(meaning, width)
        .split('\n')
        .map((line, index) => (index === 0 ? term : '').padEnd(indent) + line),
    )
    return lines.join('\n')
  }
}
