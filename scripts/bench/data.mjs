/** Test data for the backup benchmarks. */

import {createCipheriv, createHash, randomBytes, randomInt, scryptSync} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {setImmediate} from 'node:timers/promises'

export const FILES_PER_FOLDER = 100

/** 3 to 5 MB that do not compress. The sizes repeat, so that the total is the same in every run. */
export const photos = () => (index) => randomBytes(3_000_000 + ((index + 2) % 5) * 500_000)

/** 0.2 to 4 kB of text. */
export function smallFiles() {
  const words = Array.from({length: 5000}, () => randomBytes(randomInt(1, 6)).toString('hex'))
  const text = Array.from({length: 1_000_000}, () => words[randomInt(words.length)]).join(' ')
  return (index) => {
    const start = randomInt(text.length - 4000)
    return Buffer.from(`${index} ${text.slice(start, start + randomInt(200, 4000))}`)
  }
}

/** Writes `count` files with the given contents below `root`. */
export async function makeTree(root, contentsOf, count) {
  const pad = (number, digits) => String(Math.floor(number)).padStart(digits, '0')
  const nameOf = (index) =>
    `${pad(index / 10_000, 2)}/${pad((index / FILES_PER_FOLDER) % 100, 2)}/f${pad(index, 6)}.dat`
  const write = (index) => {
    const contents = contentsOf(index)
    fs.writeFileSync(path.join(root, nameOf(index)), contents)
    return contents.length
  }

  let bytes = 0
  for (let index = 0; index < count; index++) {
    if (index % FILES_PER_FOLDER === 0) fs.mkdirSync(path.dirname(path.join(root, nameOf(index))), {recursive: true})

    bytes += write(index)
    // The servers of other scenarios run in this process, and must keep answering.
    await setImmediate()
  }

  const change = (share) => {
    for (let changed = 0; changed < Math.max(1, count * share); changed++) write(randomInt(count))
  }

  return {bytes, change, count, nameOf, root}
}

/**
 * Encrypts a restic key file again with cheap scrypt parameters, and returns its new name and contents. Every restic process
 * otherwise spends half a second on the key, which is most of the time of a scenario that counts only bytes.
 * @see https://restic.readthedocs.io/en/stable/100_references.html#keys-encryption-and-mac
 */
export function withCheapKey(keyFile, password) {
  const key = JSON.parse(keyFile)
  const cheap = {N: 16, r: 1, p: 1}
  const derive = ({N, p, r}) => scryptSync(password, Buffer.from(key.salt, 'base64'), 64, {N, p, r, maxmem: 2 ** 30})
  const sealed = Buffer.from(key.data, 'base64')
  const nonce = sealed.subarray(0, 16)
  const crypt = (secret, data) => createCipheriv('aes-256-ctr', secret.subarray(0, 32), nonce).update(data)

  const secret = derive(cheap)
  const encrypted = crypt(secret, crypt(derive(key), sealed.subarray(16, -16)))
  const mask = createCipheriv('aes-128-ecb', secret.subarray(32, 48), null).update(nonce)
  const data = Buffer.concat([nonce, encrypted, poly1305(encrypted, secret.subarray(48), mask)]).toString('base64')
  const contents = Buffer.from(JSON.stringify({...key, ...cheap, data}))
  return {name: createHash('sha256').update(contents).digest('hex'), contents}
}

/** RFC 8439, section 2.5. Node offers it only together with ChaCha20. */
function poly1305(message, key, mask) {
  const littleEndian = (bytes) => BigInt(`0x${Buffer.from(bytes).reverse().toString('hex')}`)
  const factor = littleEndian(key) & 0x0ffffffc0ffffffc0ffffffc0fffffffn
  let hash = 0n
  for (let start = 0; start < message.length; start += 16) {
    hash = ((hash + littleEndian([...message.subarray(start, start + 16), 1])) * factor) % (2n ** 130n - 5n)
  }

  const tag = BigInt.asUintN(128, hash + littleEndian(mask))
  return Buffer.from(tag.toString(16).padStart(32, '0'), 'hex').reverse()
}
