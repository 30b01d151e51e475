import {ok, Result} from 'neverthrow'
import {fail, type Failure} from '../failure.js'

const TYPE = /^(?:ssh-(?:rsa|dss|ed25519|ed448)|ecdsa-sha2-nistp\d+|sk-[\w@.-]+|[\w-]+-cert-v\d+@openssh\.com)$/

/**
 * Parses one public key per line, without comments and duplicates. Fails with `usage` for a private key, an invalid
 * line, or no key at all.
 * @param source for the message, which never contains a key
 */
export function parsePublicKeys(text: string, source: string): Result<string[], Failure> {
  if (/-----BEGIN [A-Z ]*PRIVATE KEY-----/.test(text)) {
    return fail('usage', `${source} contains a private key; it was not sent`, {
      hint: 'Use the public key, e.g. ~/.ssh/id_ed25519.pub',
    })
  }

  const lines = text.split(/\r?\n/).map((line) => line.trim())
  const keys = lines.flatMap((line, index) =>
    line === '' || line.startsWith('#') ? [] : [checkLine(line, index + 1, source)],
  )
  if (keys.length === 0) {
    return fail('usage', `no public key in ${source}`, {hint: 'Use a file with one key per line: ssh-ed25519 AAAA…'})
  }

  return Result.combine(keys).map((found) => [...new Set(found)])
}

/** Checks a line of `authorized_keys`; options may precede the key type. */
function checkLine(line: string, number: number, source: string): Result<string, Failure> {
  const words = line.split(/\s+/)
  const at = words.findIndex((word) => TYPE.test(word))
  const blob = words[at + 1] ?? ''
  // The key data starts with the length of the type's name, whose first bytes are zero.
  return at >= 0 && /^AAAA[\d+/A-Za-z]+={0,2}$/.test(blob)
    ? ok(line)
    : fail('usage', `${source}, line ${number}: invalid SSH public key`, {
        hint: 'Expected: ssh-ed25519 AAAA… comment',
      })
}
