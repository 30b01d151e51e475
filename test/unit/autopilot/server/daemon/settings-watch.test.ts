import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {ok} from 'neverthrow'
import {recordContents} from '../../../../../src/autopilot/config/emptied.js'
import {loadAutopilot} from '../../../../../src/autopilot/config/load.js'
import type {AutopilotSettings} from '../../../../../src/autopilot/core/settings/settings.js'
import {SettingsWatch} from '../../../../../src/autopilot/server/daemon/settings-watch.js'
import {digestOf} from '../../../../../src/config/autopilot-files.js'
import type {AppEnvironment} from '../../../../../src/config/locations.js'
import {approve} from '../../../../../src/config/project-approval.js'
import {DEFAULTS} from '../../../../helpers/autopilot/autopilot-settings.js'
import {memoryDatabase} from '../../../../helpers/autopilot/memory-database.js'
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
    const autopilot = new StubAutopilot({settings, database: await memoryDatabase()})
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

  it('an emptied config file leaves the daemon its settings, until the file says that it has no services', async () => {
    const environment = home.environment()
    const file = home.write('homelab-autopilot.yaml', 'services: [{name: photos, type: generic, backup: false}]')
    const {signal} = new AbortController()
    const load = () => loadAutopilot(environment, {file, signal, timeZone: 'UTC', onUnapproved() {}})
    const database = await memoryDatabase()
    const open = async (settings: AutopilotSettings) => new StubAutopilot({settings, database})
    const autopilot = await open(expectOk(await load()))
    recordContents(autopilot.state, autopilot.settings)
    const watch = new SettingsWatch(autopilot, {load, open}, environment)

    for (const text of ['', 'timezone: UTC', 'timezone: UTC\nservices:']) {
      fs.writeFileSync(file, text)
      expect(await watch.next(), text).to.equal(undefined)
      expect(String(autopilot.fileProblem)).to.contain('services: []')
    }

    for (const text of ['services: []', 'timezone: UTC']) {
      fs.writeFileSync(file, text)
      expect((await watch.next())?.settings.services, text).to.deep.equal([])
      expect(autopilot.fileProblem).to.equal('')
    }
  })
})
