import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {programFor} from '../../../../../src/autopilot/setup/deploy/container-plan.js'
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

describe('programFor', () => {
  let downloads: string

  beforeEach(() => {
    downloads = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-program-'))
    fs.writeFileSync(path.join(downloads, 'homelab-linux-amd64'), elfHeader(X86_64), {mode: 0o644})
    fs.writeFileSync(path.join(downloads, 'homelab-linux-arm64'), elfHeader(ARM64))
    fs.writeFileSync(path.join(downloads, 'homelab-linux-amd64.xz'), '\u00FD7zXZ\0', 'latin1')
  })

  afterEach(() => fs.rmSync(downloads, {recursive: true}))

  it('accepts the plain file of a release, which a browser saves as not executable', () => {
    const program = expectOk(programFor('homelab-linux-amd64', NPM_PACKAGE, downloads))
    expect(program).to.equal(path.join(downloads, 'homelab-linux-amd64'))
  })

  for (const named of [undefined, 'homelab-linux-amd64.xz', 'homelab-linux-arm64', 'misspelled']) {
    it(`says which file of which release to download instead of ${named ?? 'none'}`, () => {
      const {hint} = expectErr(programFor(named, NPM_PACKAGE, downloads))
      expect(String(hint)).to.contain('homelab-linux-amd64 (without .xz) from the release page of version 1.2.3')
    })
  }
})
