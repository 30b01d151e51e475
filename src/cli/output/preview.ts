import {printable} from './text-width.js'
import {wrapProse} from './wrap.js'

/** A label, and its values with one line each. Empty values are not printed. */
export type PreviewField = readonly [label: string, ...values: (false | string | undefined)[]]

/**
 * Lays out a preview as a title and aligned fields. Values are wrapped but never shortened, so that they can be checked.
 * @param width in terminal cells; undefined for a pipe
 */
export function layOutPreview(title: string, fields: readonly PreviewField[], width: number | undefined): string {
  const shown = fields.filter(([, ...values]) => values.some(Boolean))
  const labelWidth = Math.max(...shown.map(([label]) => label.length)) + 2
  const lines = [printable(title), '']
  for (const [label, ...values] of shown) {
    const texts = values.filter(Boolean).map((value) => printable(String(value)))
    const wrapped = wrapProse(texts.join('\n'), width && width - labelWidth).split('\n')
    lines.push(...wrapped.map((line, index) => (index === 0 ? label : '').padEnd(labelWidth) + line))
  }

  return lines.join('\n')
}
