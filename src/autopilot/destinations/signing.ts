import {createPrivateKey, createPublicKey, randomBytes, sign, verify, type KeyObject} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {memoize} from '../../domain/memoize.js'
import type {Autopilot} from '../core/autopilot.js'

/** The DER headers that precede the 32 bytes of a private and a public key (RFC 8410). */
const PRIVATE = Buffer.from('302e020100300506032b657004220420', 'hex')
const PUBLIC = Buffer.from('302a300506032b6570032100', 'hex')

/**
 * The result of checking a manifest's signature. `changed`: signed with this key, but modified since. `unsigned`: not
 * signed with this key.
 */
export type SignatureState = 'changed' | 'signed' | 'unsigned'

/**
 * The key that signs this installation's manifests. Others who can write to a destination can change backups, but cannot sign them.
 *
 * It is an Ed25519 key, so the public key can be printed, and can verify backups on other machines. The key file contains the
 * 32-byte private key as base64url.
 */
export class SigningKey {
  readonly #private: KeyObject
  readonly #public: KeyObject
  /** The public half of the backup signing key, as base64url. */
  readonly id: string

  constructor(seed: Buffer) {
    this.#private = createPrivateKey({key: Buffer.concat([PRIVATE, seed]), format: 'der', type: 'pkcs8'})
    this.#public = createPublicKey(this.#private)
    const publicKey = this.#public.export({format: 'der', type: 'spki'})
    this.id = publicKey.subarray(PUBLIC.length).toString('base64url')
  }

  /**
   * Reads the backup signing key from a file.
   * @param create generate the key if the file does not exist
   * @throws on filesystem errors, or if the file does not contain a key
   */
  static read(file: string, create: boolean): SigningKey | undefined {
    if (create && !fs.existsSync(file)) {
      fs.mkdirSync(path.dirname(file), {recursive: true, mode: 0o700})
      const seed = randomBytes(32)
      const temporary = `${file}.${randomBytes(4).toString('hex')}.tmp`
      fs.writeFileSync(temporary, `${seed.toString('base64url')}\n`, {flag: 'wx', flush: true, mode: 0o600})
      try {
        // Put the new key file in place with a hard link. Unlike a rename, a link cannot overwrite a key that another
        // process has just created.
        fs.linkSync(temporary, file)
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error
      } finally {
        fs.rmSync(temporary)
      }
    }

    if (!fs.existsSync(file)) return undefined

    const seed = Buffer.from(fs.readFileSync(file, 'utf8').trim(), 'base64url')
    if (seed.length !== 32) throw new Error(`${file} is not a backup signing key`)
    return importKey(seed.toString('base64url'))
  }

  /** Signs a backup's manifest. Returns the public key and the signature, separated by a dot. */
  sign(manifest: object): string {
    return `${this.id}.${sign(null, textOf(manifest), this.#private).toString('base64url')}`
  }

  check(manifest: object, signature: unknown): SignatureState {
    const [id, value = ''] = typeof signature === 'string' ? signature.split('.') : []
    if (id !== this.id) return 'unsigned'

    const isSigned = verify(null, textOf(manifest), this.#public, Buffer.from(value, 'base64url'))
    return isSigned ? 'signed' : 'changed'
  }
}

/** Caches imported keys. The key file is read at every use, and OpenSSL needs a millisecond for each import. */
const importKey = memoize((seed: string) => new SigningKey(Buffer.from(seed, 'base64url')), 1)

/**
 * Returns this installation's signing key. By default, a missing key is generated, except in read-only commands.
 * Returns undefined instead of failing if the key cannot be read, because an unsigned backup is better than none.
 */
export function signingKeyOf(
  {installation: {folderUse, keyFile}}: Autopilot,
  create = folderUse !== 'read',
): SigningKey | undefined {
  try {
    return keyFile === undefined ? undefined : SigningKey.read(keyFile, create)
  } catch {
    return undefined
  }
}

function textOf(manifest: object): Buffer {
  return Buffer.from(`homelab backup ${JSON.stringify(manifest)}`)
}
