import {Transform, type TransformCallback} from 'node:stream'

/** Maximum size of the login banner that a remote shell may print before a program starts, in bytes. */
const MAX_BANNER_BYTES = 2 ** 20
/** How much of a banner is kept for an error message, in bytes. */
const KEPT_BYTES = 400
/** Marker that is printed over SSH before a program's output, to separate it from any login banner. */
export const MARK = 'homelab:output'

/**
 * Drops everything before the output marker. A remote shell may print a login banner, which would otherwise end up in
 * an archive.
 */
export class AfterMark extends Transform {
  private before: Buffer | undefined = Buffer.alloc(0)
  private left = MAX_BANNER_BYTES

  /**
   * Creates the stream that strips the SSH login banner.
   * @param onFlood called once if the banner is too large
   */
  constructor(private readonly onFlood: () => void) {
    super()
  }

  /** The end of the host's output, if it has not started the program. */
  get unmarked(): string | undefined {
    return this.before?.toString().trim()
  }

  override _transform(piece: Buffer, _encoding: string, done: TransformCallback): void {
    if (this.before === undefined) return done(null, piece)

    this.before = Buffer.concat([this.before, piece])
    const at = this.before.indexOf(`${MARK}\n`)
    if (at < 0) {
      // A marker line separates the SSH login banner from the program's output. It has not arrived yet, so discard the
      // data. Keep the last bytes, in case the marker is split across chunks.
      this.before = this.before.subarray(-KEPT_BYTES)
      if (this.left > 0 && (this.left -= piece.length) <= 0) this.onFlood()
      return done()
    }

    const rest = this.before.subarray(at + MARK.length + 1)
    this.before = undefined
    done(null, rest)
  }
}
