import {compact} from '../../../../domain/compact.js'

/** The settings of a `.vmx` file. ESXi ignores the case of keys, and the last of two equal keys wins. */
export class Vmx {
  readonly #entries = new Map<string, readonly [key: string, value: string]>()

  /**
   * Parses a `.vmx` file. It is decoded as Latin-1, which preserves the bytes of any encoding. Lines that are not
   * settings are dropped.
   */
  static parse(bytes: Buffer): Vmx {
    const vmx = new Vmx()
    for (const line of bytes.toString('latin1').split(/[\n\r]/)) {
      const [, key, quoted, bare = ''] = /^[ \t]*([\w.:-]+)[ \t]*=[ \t]*(?:"([^"]*)"|([^\s"#]*))/.exec(line) ?? []
      if (key !== undefined) vmx.set(key, unescape(quoted ?? bare))
    }

    return vmx
  }

  /**
   * Returns the value of a `.vmx` setting, as a string with one character per byte. See `toBytes` and `toText` for
   * conversions.
   */
  get(key: string): string | undefined {
    return this.#entries.get(key.toLowerCase())?.[1]
  }

  set(key: string, value: string): void {
    this.#entries.set(key.toLowerCase(), [key, value])
  }

  entries(): (readonly [key: string, value: string])[] {
    return [...this.#entries.values()]
  }

  /**
   * Returns a copy of the `.vmx` file with only the settings for which `test` returns true. The keys are passed to
   * `test` in lower case.
   */
  filter(test: (key: string, value: string) => boolean): Vmx {
    const copy = new Vmx()
    for (const [key, value] of this.entries()) if (test(key.toLowerCase(), value)) copy.set(key, value)
    return copy
  }

  /**
   * Returns the lowercase names of the VM's devices that match a pattern, such as `ethernet0` or `scsi0:1`. Devices
   * marked as not present are skipped.
   */
  devices(pattern: RegExp): string[] {
    const names = compact([...this.#entries.keys()].map((key) => /^([^.]+)\.present$/.exec(key)?.[1]))
    return names.filter((name) => pattern.test(name) && /^(?:true|yes|1)$/i.test(this.get(`${name}.present`) ?? ''))
  }

  /** Returns the slots that hold a disk, as opposed to a CD-ROM drive or a device of the host. */
  diskSlots(): string[] {
    return this.devices(SLOT).filter((slot) => /\.vmdk$/i.test(this.get(`${slot}.fileName`) ?? ''))
  }

  toBuffer(): Buffer {
    const lines = this.entries().map(([key, value]) => `${key} = "${escape(value)}"\n`)
    return Buffer.from(lines.join(''), 'latin1')
  }
}

/** Matches the slot of a VM's disk or drive, such as `scsi0:1`. */
export const SLOT = /^(?:ide|nvme|sata|scsi)\d{1,2}:\d{1,3}$/

function unescape(value: string): string {
  return value.replaceAll(/\|([\da-f]{2})/gi, (_, hex: string) => String.fromCodePoint(Number.parseInt(hex, 16)))
}

function escape(value: string): string {
  const hexOf = (character: string): string => Buffer.from(character, 'latin1').toString('hex').toUpperCase()
  return value.replaceAll(/["#|]|[^ -~\u0080-\u00FF]/g, (character) => `|${hexOf(character)}`)
}
