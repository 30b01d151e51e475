import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {ok} from 'neverthrow'
import {saveConfig, type ConfigFileChange} from '../../../../src/autopilot/config/save.js'
import type {AppEnvironment} from '../../../../src/config/locations.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const BEFORE = 'services: [{name: web, type: vm}]\n'
const VALID = 'services: [{name: dns, type: lxc}]\n'

describe('saving a config file', () => {
  let folder: string
  let file: string

  beforeEach(() => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-save-'))
    file = path.join(folder, 'homelab-autopilot.yaml')
    fs.writeFileSync(file, BEFORE, {mode: 0o600})
  })
  afterEach(() => fs.rmSync(folder, {recursive: true}))

  function save(change: ConfigFileChange) {
    const environment = {env: {}, cwd: folder, home: folder, configDir: folder, dataDir: folder, unique: () => 'x'}
    const target = {environment: environment as unknown as AppEnvironment, file, signal: new AbortController().signal}
    return saveConfig(target, () => ok([change]), 0)
  }

  function expectUntouched(): void {
    expect(fs.readdirSync(folder)).to.deep.equal([path.basename(file)])
    expect(fs.readFileSync(file, 'utf8')).to.equal(BEFORE)
  }

  it('valid text replaces the file, and the previous version is kept', async () => {
    const copy = expectOk(await save({file, before: BEFORE, after: VALID}))

    expect(fs.readFileSync(file, 'utf8')).to.equal(VALID)
    expect(fs.readFileSync(copy!, 'utf8')).to.equal(BEFORE)
  })

  it('invalid text is never saved', async () => {
    const failed = expectErr(await save({file, before: BEFORE, after: 'services: null\n  - {name: dns, type: lxc}\n'}))

    expect(failed.kind).to.equal('refused')
    expectUntouched()
  })

  it('a file for services.d is not saved if it contradicts the config file', async () => {
    const added = {file: path.join(folder, 'services.d', 'web.yaml'), before: undefined, after: 'name: web\ntype: vm\n'}

    expect(expectErr(await save(added)).message).to.contain('two services named web')
    expectUntouched()
  })

  it('a file that has changed in the meantime is not overwritten', async () => {
    expect(expectErr(await save({file, before: 'services: []\n', after: VALID})).kind).to.equal('conflict')
    expectUntouched()
  })
})
