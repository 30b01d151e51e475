import {createCipheriv} from 'node:crypto'

/**
 * Answers the 16-byte challenge of VNC authentication (RFC 6143, section 7.2.2). The DES key is the first eight bytes
 * of the password, each with its bits reversed.
 */
export function vncResponse(password: string, challenge: Uint8Array): Buffer {
  const padded = Buffer.alloc(8)
  padded.write(password, 'latin1')
  const key = padded.map(reverseBits)
  // OpenSSL 3 refuses single DES. Triple DES with three equal keys computes the same.
  const cipher = createCipheriv('des-ede3', Buffer.concat([key, key, key]), null).setAutoPadding(false)
  return Buffer.concat([cipher.update(challenge), cipher.final()])
}

function reverseBits(byte: number): number {
  let reversed = 0
  for (let bit = 0; bit < 8; bit++) reversed = (reversed << 1) | ((byte >> bit) & 1)
  return reversed
}
