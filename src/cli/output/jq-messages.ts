import {trimmedLines} from '../../domain/text/lines.js'

/** Returns jq's error on one line, without the markers that point into the line above them. */
export function jqErrorMessage(stderr: string): string {
  const lines = trimmedLines(stderr.replace(/^jq: error( \(at [^)]*\))?:? /, ''))
  return lines.filter((line) => !/^(jq: \d+ compile errors?|\^+)$/.test(line)).join(' ')
}
