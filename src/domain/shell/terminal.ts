import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../failure.js'

export interface TerminalSize {
  readonly columns: number
  readonly rows: number
}

/** How a terminal session has ended: closed by the other side, or lost with the connection. */
export type TerminalEnd = 'ended' | 'lost'

/** The console of a guest or node. */
export interface Terminal {
  /** Sends input. Resolves when more can be sent. */
  write(bytes: Uint8Array): Promise<void>
  resize(size: TerminalSize): void
  readonly closed: Promise<TerminalEnd>
  /** Ends the session. Resolves when it is closed, after a second at most. */
  close(): Promise<void>
}

const CONTROL = 0x1f

/**
 * Parses a control key such as `ctrl-]` or `^]` into its byte; undefined for `none`. Fails with `usage` for any other
 * text.
 */
export function parseEscapeKey(text: string): Result<number | undefined, Failure> {
  if (text.toLowerCase() === 'none') return ok(undefined)

  const key = /^(?:ctrl[-+]|\^)([a-z[\]\\^_@])$/i.exec(text)?.[1]
  if (key === undefined) {
    return fail('usage', `invalid key "${text}"`, {
      hint: 'Use ctrl-], ctrl- with a letter, or none',
    })
  }

  return ok((key.toUpperCase().codePointAt(0) ?? 0) & CONTROL)
}

/** Name of a control key, e.g. `Ctrl-]`. */
export function nameOfEscapeKey(byte: number): string {
  return `Ctrl-${String.fromCodePoint(byte + 0x40)}`
}

/** The input before the escape key; `found` is true if the key was pressed. */
export function beforeKey(bytes: Uint8Array, key: number | undefined): {found: boolean; before: Uint8Array} {
  const at = key === undefined ? -1 : bytes.indexOf(key)
  return at === -1 ? {found: false, before: bytes} : {found: true, before: bytes.subarray(0, at)}
}
