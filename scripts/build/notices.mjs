/**
 * The license notices of the code that homelab contains, whose terms require distributing them. `licenses/` has the texts
 * that the packages do not include.
 */

import fs from 'node:fs'
import path from 'node:path'
import {BUN} from '../release/bun-runtime.mjs'
import {bundledPackages, INSIDE_JQ_WASM} from './sbom.mjs'

export const NOTICES_FILE = 'THIRD-PARTY-NOTICES.txt'
const SEPARATOR = `\n\n${'-'.repeat(80)}\n\n`

const licenseText = (name) => fs.readFileSync(new URL(`licenses/${name}.txt`, import.meta.url), 'utf8').trim()

/** Returns the notices of the npm package. */
export function noticesOf(metafile, root) {
  const packages = bundledPackages(metafile, root).map(({folder, license, name, version}) => {
    const file = fs.readdirSync(folder).find((entry) => /^(licen[cs]e|copying)/i.test(entry))
    if (name === 'xz-decompress') return `${name} ${version} (${license})\n\n${licenseText(name)}`

    // The full text of this one is LICENSE itself.
    const text =
      file && !String(license).startsWith('GPL') ? fs.readFileSync(path.join(folder, file), 'utf8').trim() : ''
    return [`${name} ${version} (${license ?? 'see its text'})`, text].filter(Boolean).join('\n\n')
  })
  const compiled = INSIDE_JQ_WASM.map(
    ({license, name, version}) => `${name} ${version} (${license})\n\n${licenseText(name)}`,
  )
  return `homelab contains code of these packages.\n\n${[...packages, ...compiled].join(SEPARATOR)}\n`
}

/** Adds the notice of the standalone binary's runtime, and the texts of the LGPL and Apache licenses that it refers to. */
export function standaloneNotices(notices) {
  const runtime = [`bun ${BUN} (MIT)\n\n${licenseText('bun')}`, licenseText('LGPL-2.1'), licenseText('Apache-2.0')]
  return `${[notices.trimEnd(), ...runtime].join(SEPARATOR)}\n`
}
