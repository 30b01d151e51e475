/** Downloads Bun, the runtime of the standalone binary, and verifies its checksum. */
import {execFileSync} from 'node:child_process'
import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {fileURLToPath} from 'node:url'

export const BUN = '1.5.0'
/** The packages with Bun, and the checksums of their archives. */
export const RUNTIMES = {
  amd64: {
    target: 'bun-linux-x64',
    name: 'bun-linux-x64',
    sha512: 'D42dKQKqEJGGJ7ECSHkF8BV2M/nTP6ZJPr1p1ph3LHo79R4WPicLRDewd9O7yLRnExExNmr033YebWE8INHAPg==',
  },
  arm64: {
    target: 'bun-linux-arm64',
    name: 'bun-linux-aarch64',
    sha512: '2wuCl4uzDRyEcce91YcO/znzgCJPHNQ4tWp8tA24hreFW0jVlOwochNZ4ikPQ7rLFuh13ZpnWj766m3JcrVYhQ==',
  },
}
/** This machine's architecture, as Debian and Docker name it. */
export const HOST_ARCH = process.arch === 'x64' ? 'amd64' : process.arch
const cache = fileURLToPath(new URL('../../node_modules/.cache/bun', import.meta.url))

/** Returns the path of Bun for a processor. It is downloaded once. */
export function runtimeFor(processor) {
  const {name, sha512} = RUNTIMES[processor]
  const folder = path.join(cache, `${name}-${BUN}`)
  const program = path.join(folder, 'package/bin/bun')
  if (fs.existsSync(program)) return program
  fs.mkdirSync(folder, {recursive: true})
  const options = {cwd: folder, encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore']}
  const archive = path.join(folder, execFileSync('npm', ['pack', `@oven/${name}@${BUN}`], options).trim())
  const found = createHash('sha512').update(fs.readFileSync(archive)).digest('base64')
  if (found !== sha512) throw new Error(`${archive} has another checksum: ${found}`)
  // Renamed at the end, so that an interrupted download is not taken for a complete one.
  execFileSync('tar', ['-xzf', archive, '--transform=s,bin/bun$,bin/bun.part,'], {cwd: folder})
  fs.rmSync(archive)
  fs.renameSync(`${program}.part`, program)
  return program
}
