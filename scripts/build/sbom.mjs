/**
 * The software bill of materials (https://cyclonedx.org/docs/1.6/json/). Scanners cannot recognize the libraries
 * in a bundle without it. It has no timestamp or serial number, so that a release stays reproducible.
 */

import fs from 'node:fs'
import path from 'node:path'
import {BUN, RUNTIMES} from '../release/bun-runtime.mjs'

const PACKAGE_FOLDER = /^((?:[^:]*\/)?node_modules\/(?:@[^/]+\/)?[^/]+)\//
const readPackage = (folder) => JSON.parse(fs.readFileSync(path.join(folder, 'package.json'), 'utf8'))

/**
 * The C code that is compiled into jq-wasm. Scanners match it by the vendor and product of its CPE name. jq's source
 * pins the version of Oniguruma, in `vendor/oniguruma`. After an update, also check the texts in `licenses/`.
 */
export const INSIDE_JQ_WASM = [
  {name: 'jq', version: '1.8.2', vendor: 'jqlang', license: 'MIT AND ICU AND BSD-2-Clause'},
  {name: 'oniguruma', version: '6.9.10', vendor: 'oniguruma_project', license: 'BSD-2-Clause'},
]

/** Returns the packages that the bundler read for the program, the simulator or the dashboard, in the order of their folders. */
export function bundledPackages({inputs}, root) {
  const folders = Object.keys(inputs).flatMap((file) => PACKAGE_FOLDER.exec(file)?.[1] ?? [])
  return [...new Set(folders)].sort().map((relative) => {
    const folder = path.join(root, relative)
    const {license, name, version} = readPackage(folder)
    return {folder, license, name, version}
  })
}

/** Returns the SBOM of the npm package. */
export function sbomOf(metafile, root) {
  const libraries = bundledPackages(metafile, root).map((found) => component('library', found))
  libraries.push(...INSIDE_JQ_WASM.map(compiledComponent))
  const components = [...new Map(libraries.map((library) => [library.purl, library])).values()]
  const metadata = {component: component('application', readPackage(root))}
  return {bomFormat: 'CycloneDX', specVersion: '1.6', version: 1, metadata, components}
}

/** Adds the runtime that the standalone binary and the Debian package of a platform contain. */
export function standaloneSbom(sbom, platform) {
  const {name, sha512} = RUNTIMES[platform]
  const hashes = [{alg: 'SHA-512', content: Buffer.from(sha512, 'base64').toString('hex')}]
  // Advisories name the package `bun`, which installs the archive for each platform.
  const runtime = component('platform', {license: 'MIT', name: 'bun', version: BUN})
  const archive = {...component('library', {license: 'MIT', name: `@oven/${name}`, version: BUN}), hashes}
  return {...sbom, components: [...sbom.components, runtime, archive]}
}

function component(type, {license, name, version}) {
  const purl = `pkg:npm/${name.replace('@', '%40')}@${version}`
  const licenses = typeof license === 'string' ? {licenses: [{expression: license}]} : {}
  return {type, 'bom-ref': purl, name, version, purl, ...licenses}
}

function compiledComponent({license, name, vendor, version}) {
  const purl = `pkg:generic/${name}@${version}`
  const cpe = `cpe:2.3:a:${vendor}:${name}:${version}:*:*:*:*:*:*:*`
  return {type: 'library', 'bom-ref': purl, name, version, purl, cpe, licenses: [{expression: license}]}
}
