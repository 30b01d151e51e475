import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {databaseName, DEFAULT_DATABASE, hasSeveralDatabases} from '../../../../src/autopilot/config/database-file.js'
import type {AppEnvironment} from '../../../../src/config/locations.js'

describe('hasSeveralDatabases', () => {
  let folder: string
  beforeEach(() => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-databases-'))
  })
  afterEach(() => fs.rmSync(folder, {recursive: true}))

  it('counts the default database only while its config file exists', () => {
    const environment = {configDir: folder, env: {}} as AppEnvironment
    fs.writeFileSync(path.join(folder, DEFAULT_DATABASE), '')
    fs.writeFileSync(path.join(folder, databaseName(environment, '/srv/lab.yaml')), '')
    expect(hasSeveralDatabases(environment, folder)).to.equal(false)

    fs.writeFileSync(path.join(folder, 'homelab-autopilot.yaml'), '')
    expect(hasSeveralDatabases(environment, folder)).to.equal(true)
  })
})
