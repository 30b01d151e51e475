/** Downloads Bun, the runtime of the standalone binary, and verifies its checksum. */

import {execSync} from 'node:child_process'
import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {fileURLToPath} from 'node:url'
import {gunzipSync} from 'node:zlib'
import tar from 'tar-stream'

export const BUN = '1.5.0'
export const WINDOWS = 'windows-amd64'
/** The packages with Bun, and the checksums of their archives, by platform. Architectures have Debian's names. */
export const RUNTIMES = {
  'linux-amd64': {
    target: 'bun-linux-x64',
    name: 'bun-linux-x64',
    sha512: 'D42dKQKqEJGGJ7ECSHkF8BV2M/nTP6ZJPr1p1ph3LHo79R4WPicLRDewd9O7yLRnExExNmr033YebWE8INHAPg==',
  },
  'linux-arm64': {
    target: 'bun-linux-arm64',
    name: 'bun-linux-aarch64',
    sha512: '2wuCl4uzDRyEcce91YcO/znzgCJPHNQ4tWp8tA24hreFW0jVlOwochNZ4ikPQ7rLFuh13ZpnWj766m3JcrVYhQ==',
  },
  'darwin-amd64': {
    target: 'bun-darwin-x64',
    name: 'bun-darwin-x64',
    sha512: '89GflEv5byPV6J6z+Zxu0l6HOxoNp69bY1gDezNp9Cxjb1Oy+ZHf8+9XrOfEdPxgAItKGsQBzaJTGtHdFYEJRg==',
  },
  'darwin-arm64': {
    target: 'bun-darwin-arm64',
    name: 'bun-darwin-aarch64',
    sha512: '4TxAYZCfVYcbjWLSCJQHnSHy6MO+XcVeyntguKYiUZfuYsQAVb3M0urLb4e6GkUosL6r3hfbZUwvjKTiG3uNNQ==',
  },
  [WINDOWS]: {
    target: 'bun-windows-x64',
    name: 'bun-windows-x64',
    sha512: '9iCXtcNoh0fpbjttB6ee1m2nAJ2RNQSWbL4gW9DYW5NQfn61Twx/y3E3Ht5vlyD5eN3DKd5DaNJjkhy/IZ3+Fg==',
  },
}
const architecture = process.arch === 'x64' ? 'amd64' : process.arch
/** This machine's platform. Windows on ARM emulates amd64. */
export const HOST = process.platform === 'win32' ? WINDOWS : `${process.platform}-${architecture}`
const cache = fileURLToPath(new URL('../../node_modules/.cache/bun', import.meta.url))

/** Returns the file name of a platform's standalone binary in `release/`. */
export const binaryName = (platform) => (platform === WINDOWS ? 'homelab.exe' : `homelab-${platform}`)

/** Resolves to the path of Bun for a platform. It is downloaded once. */
export async function runtimeFor(platform) {
  const {name, sha512} = RUNTIMES[platform]
  const folder = path.join(cache, `${name}-${BUN}`)
  const entry = platform === WINDOWS ? 'package/bin/bun.exe' : 'package/bin/bun'
  const program = path.join(folder, entry)
  if (fs.existsSync(program)) return program

  fs.mkdirSync(path.dirname(program), {recursive: true})
  // On Windows, npm is a batch file, which only a shell can start.
  execSync(`npm pack --loglevel=error @oven/${name}@${BUN}`, {cwd: folder})
  const archive = path.join(folder, `oven-${name}-${BUN}.tgz`)
  const found = createHash('sha512').update(fs.readFileSync(archive)).digest('base64')
  if (found !== sha512) throw new Error(`${archive} has another checksum: ${found}`)

  // Renamed at the end, so that an interrupted download is not taken for a complete one.
  await extract(archive, entry, `${program}.part`)
  fs.rmSync(archive)
  fs.renameSync(`${program}.part`, program)
  return program
}

async function extract(archive, name, target) {
  const entries = tar.extract()
  entries.end(gunzipSync(fs.readFileSync(archive)))
  for await (const entry of entries) {
    if (entry.header.name === name) await fs.promises.writeFile(target, entry, {mode: 0o755})
    else entry.resume()
  }
}
