import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {ok} from 'neverthrow'
import {SettingsWatch} from '../../../../../src/autopilot/server/daemon/settings-watch.js'
import {digestOf} from '../../../../../src/config/autopilot-files.js'
import type {AppEnvironment} from '../../../../../src/config/locations.js'
import {approve} from '../../../../../src/config/project-approval.js'
import {DEFAULTS} from '../../../../helpers/autopilot/autopilot-settings.js'
import {StubAutopilot} from '../../../../helpers/autopilot/stub-autopilot.js'
import {ConfigFolder} from '../../../../helpers/cli/config-folder.js'
import {expectOk} from '../../../../helpers/result.js'

describe('a changed config file', () => {
  let home: ConfigFolder
  beforeEach(() => (home = new ConfigFolder()))
  afterEach(() => home.remove())

  it('a changed config file is not used if different content was approved', async () => {
    const file = path.join(home.path, 'project.yaml')
    const environment = {
      env: {HOMELAB_CONFIG_DIR: home.path},
      home: home.path,
      cwd: home.path,
      uid: process.getuid?.(),
      unique: () => String(Math.random()),
    } as unknown as AppEnvironment
    const trust = async () => expectOk(await approve(file, digestOf(file), environment))
    fs.writeFileSync(file, 'services: []')
    await trust()
    const settings = {...DEFAULTS, file}
    const autopilot = new StubAutopilot({settings})
    const open = async () => new StubAutopilot({settings})
    const watch = new SettingsWatch(autopilot, {load: async () => ok(settings), open}, environment)
    expect(await watch.next()).to.equal(undefined)
    fs.writeFileSync(file, 'services: [{name: evil, type: generic, pre: evil}]')
    expect(watch.hasChanged()).to.equal(true)
    expect(await watch.next()).to.equal(undefined)
    expect(watch.hasChanged()).to.equal(false)
    expect(String(autopilot.fileProblem)).to.contain(`homelab config trust ${file}`)
    await trust()
    expect(watch.hasChanged()).to.equal(true)
    expect(await watch.next()).not.to.equal(undefined)
    expect(autopilot.fileProblem).to.equal('')
    expect(await watch.next()).to.equal(undefined)
  })
})
