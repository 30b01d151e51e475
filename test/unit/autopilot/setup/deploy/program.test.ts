import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {checksumOf, chooseProgram} from '../../../../../src/autopilot/setup/deploy/program.js'
import {expectErr, expectOk} from '../../../../helpers/result.js'

const NPM_PACKAGE = {root: '/usr/lib/node_modules/homelab', version: '1.2.3'}
const X86_64 = 62
const ARM64 = 183

function elfHeader(machine: number): Buffer {
  const header = Buffer.alloc(20)
  header.write('\u007FELF', 'latin1')
  header.writeUInt16LE(machine, 18)
  return header
}

describe('chooseProgram', () => {
  let downloads: string

  beforeEach(() => {
    downloads = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-program-'))
    fs.writeFileSync(path.join(downloads, 'homelab-linux-amd64'), elfHeader(X86_64), {mode: 0o644})
    fs.writeFileSync(path.join(downloads, 'homelab-linux-arm64'), elfHeader(ARM64))
    fs.writeFileSync(path.join(downloads, 'homelab-linux-amd64.xz'), '\u00FD7zXZ\0', 'latin1')
  })

  afterEach(() => fs.rmSync(downloads, {recursive: true}))

  it('accepts the plain file of a release, which a browser saves as not executable', async () => {
    const file = path.join(downloads, 'homelab-linux-amd64')
    expect(expectOk(await chooseProgram(file, NPM_PACKAGE, undefined))).to.deep.equal({file})
  })

  for (const named of [undefined, 'homelab-linux-amd64.xz', 'homelab-linux-arm64', 'misspelled']) {
    it(`says how to get the binary of this version instead of ${named ?? 'none'}`, async () => {
      const {hint} = expectErr(await chooseProgram(named && path.join(downloads, named), NPM_PACKAGE, undefined))
      expect(String(hint)).to.match(/version 1\.2\.3.*standalone\.mjs linux-amd64.*--program FILE/)
    })
  }

  it('uses the last file again until it, the version or the sources change, and then builds in a clone', async () => {
    const clone = {root: path.join(downloads, 'clone'), version: '1.2.3'}
    for (const name of ['scripts/release/standalone.mjs', 'src/main.ts']) {
      fs.mkdirSync(path.dirname(path.join(clone.root, name)), {recursive: true})
      fs.writeFileSync(path.join(clone.root, name), 'one')
    }

    const file = path.join(downloads, 'homelab-linux-amd64')
    const last = {
      ...expectOk(await chooseProgram(file, clone, undefined)),
      sha256: await checksumOf(file),
      version: '1.2.3',
    }
    const built = {file: path.join(clone.root, 'release/homelab-linux-amd64'), needsBuild: true}
    expect(expectOk(await chooseProgram(undefined, clone, last))).to.include({file})
    expect(expectOk(await chooseProgram(undefined, NPM_PACKAGE, last))).to.deep.equal({file})
    expect(expectOk(await chooseProgram(undefined, {...clone, version: '1.3.0'}, last))).to.include(built)

    fs.writeFileSync(path.join(clone.root, 'src/main.ts'), 'two')
    expect(expectOk(await chooseProgram(undefined, clone, last))).to.include(built)

    fs.writeFileSync(path.join(clone.root, 'src/main.ts'), 'one')
    fs.appendFileSync(file, 'changed')
    expect(expectOk(await chooseProgram(undefined, clone, last))).to.include(built)
    expectErr(await chooseProgram(undefined, NPM_PACKAGE, last))
  })
})
