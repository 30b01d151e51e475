/**
 * Converts text from Proxmox VE into bytes. It returns binary data as text with one character per byte: the byte 0xE4 arrives as
 * `ä`. Text for the guest agent is sent the same way, because characters above 0xFF would be cut to one byte
 * (docs/proxmox/guests.md, "Guest agent").
 */
export function bytesOf(text: string): Uint8Array {
  const bytes = new Uint8Array(text.length)
  for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i)
  return bytes
}

/** Converts bytes into text with one character per byte. */
export function byteText(bytes: Uint8Array): string {
  const parts: string[] = []
  for (let i = 0; i < bytes.length; i += 8192) parts.push(String.fromCharCode(...bytes.subarray(i, i + 8192)))
  return parts.join('')
}

/** Decodes UTF-8; undefined if the bytes are not valid UTF-8. */
export function utf8Text(bytes: Uint8Array): string | undefined {
  try {
    return new TextDecoder('utf-8', {fatal: true, ignoreBOM: true}).decode(bytes)
  } catch {
    return undefined
  }
}

/** Data to send, whose size is known in advance. */
export interface ByteSource {
  readonly sizeBytes: number
  /** True if `pieces` can be called more than once. */
  readonly repeatable?: boolean
  /** Reads the data from the start. Each piece is valid only until the next one is read. */
  pieces(): AsyncIterable<Uint8Array>
}

/** A source for data that is already in memory. */
export function bytesSource(bytes: Uint8Array): ByteSource {
  return {
    sizeBytes: bytes.length,
    repeatable: true,
    async *pieces() {
      yield bytes
    },
  }
}
