import {createCipheriv, createHash, randomBytes, scryptSync} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'

/** A file in `keys/` of a repository. The format is in the section "Keys, Encryption and MAC" of restic's design document. */
interface KeyFile {
  readonly N: number
  readonly r: number
  readonly p: number
  readonly salt: string
  /** The nonce, the encrypted master key and its MAC, in base64. */
  readonly data: string
}

const LOWEST_COST = {N: 2, r: 1, p: 1}
const BLOCK_BYTES = 16
/** The example in restic's design document. */
const IRREDUCIBLE_POLYNOMIAL = '25b468838dcb75'

/**
 * Encrypts the master key of a local repository again, with the same password and the lowest cost. Otherwise every restic
 * process spends half a second of CPU on the password. Does nothing if there is no repository, or the password does not open it.
 *
 * @param defaultPassword is used if no generated password is next to the repository
 */
export function quickenKeys(repository: string, defaultPassword = ''): void {
  const folder = path.join(repository, 'keys')
  if (!fs.existsSync(folder)) return

  const generated = `${repository}.password`
  const password = fs.existsSync(generated) ? fs.readFileSync(generated, 'utf8').trim() : defaultPassword
  for (const name of fs.readdirSync(folder)) {
    const key: KeyFile = JSON.parse(fs.readFileSync(path.join(folder, name), 'utf8'))
    if (key.N === LOWEST_COST.N) continue

    const masterKey = decrypt(Buffer.from(key.data, 'base64'), derive(password, key))
    if (masterKey === undefined) continue

    writeQuickKey(folder, masterKey, password)
    fs.rmSync(path.join(folder, name))
  }
}

/** Creates an empty repository like `restic init`, which spends three seconds of CPU on calibrating the cost of its key. */
export function initQuickRepository(repository: string, password: string): void {
  const shards = Array.from({length: 256}, (_, shard) => `data/${shard.toString(16).padStart(2, '0')}`)
  for (const name of ['index', 'keys', 'locks', 'snapshots', ...shards]) {
    fs.mkdirSync(path.join(repository, name), {recursive: true, mode: 0o700})
  }

  const secret = randomBytes(64)
  const part = (start: number, end: number): string => secret.subarray(start, end).toString('base64')
  const masterKey = {encrypt: part(0, 32), mac: {k: part(32, 48), r: part(48, 64)}}
  writeQuickKey(path.join(repository, 'keys'), Buffer.from(JSON.stringify(masterKey)), password)
  const config = {version: 2, id: randomBytes(32).toString('hex'), chunker_polynomial: IRREDUCIBLE_POLYNOMIAL}
  fs.writeFileSync(path.join(repository, 'config'), encrypt(Buffer.from(JSON.stringify(config)), secret), {mode: 0o400})
}

function writeQuickKey(folder: string, masterKey: Buffer, password: string): void {
  const key = {...LOWEST_COST, kdf: 'scrypt', salt: randomBytes(64).toString('base64')}
  const text = JSON.stringify({...key, data: encrypt(masterKey, derive(password, key)).toString('base64')})
  fs.writeFileSync(path.join(folder, createHash('sha256').update(text).digest('hex')), text, {mode: 0o400})
}

function derive(password: string, {N, p, r, salt}: Omit<KeyFile, 'data'>): Buffer {
  return scryptSync(password, Buffer.from(salt, 'base64'), 64, {N, r, p, maxmem: 2 ** 30})
}

/** Encrypts a file or a blob of a repository. `secret` has the 64 bytes of the encryption key and the two MAC keys. */
function encrypt(plain: Buffer, secret: Buffer): Buffer {
  const nonce = randomBytes(BLOCK_BYTES)
  const encrypted = applyKeyStream(plain, nonce, secret)
  return Buffer.concat([nonce, encrypted, poly1305Aes(encrypted, nonce, secret)])
}

function decrypt(data: Buffer, secret: Buffer): Buffer | undefined {
  const nonce = data.subarray(0, BLOCK_BYTES)
  const encrypted = data.subarray(BLOCK_BYTES, -BLOCK_BYTES)
  const isAuthentic = poly1305Aes(encrypted, nonce, secret).equals(data.subarray(-BLOCK_BYTES))
  return isAuthentic ? applyKeyStream(encrypted, nonce, secret) : undefined
}

function applyKeyStream(data: Buffer, nonce: Buffer, secret: Buffer): Buffer {
  return createCipheriv('aes-256-ctr', secret.subarray(0, 32), nonce).update(data)
}

/** Node has Poly1305 only together with ChaCha20. */
function poly1305Aes(data: Buffer, nonce: Buffer, secret: Buffer): Buffer {
  const littleEndian = (bytes: Buffer): bigint => BigInt(`0x${Buffer.from(bytes).reverse().toString('hex')}`)
  const factor = littleEndian(secret.subarray(48)) & 0x0ffffffc0ffffffc0ffffffc0fffffffn
  let sum = 0n
  for (let start = 0; start < data.length; start += BLOCK_BYTES) {
    const block = Buffer.concat([data.subarray(start, start + BLOCK_BYTES), Buffer.of(1)])
    sum = ((sum + littleEndian(block)) * factor) % (2n ** 130n - 5n)
  }

  sum += littleEndian(createCipheriv('aes-128-ecb', secret.subarray(32, 48), null).update(nonce))
  return Buffer.from(BigInt.asUintN(128, sum).toString(16).padStart(32, '0'), 'hex').reverse()
}
