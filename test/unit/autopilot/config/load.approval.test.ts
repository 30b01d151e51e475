import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import {loadAutopilot} from '../../../../src/autopilot/config/load.js'
import {runPlugin} from '../../../../src/autopilot/core/programs/plugin.js'
import {Programs} from '../../../../src/autopilot/core/programs/program.js'
import {pluginsOf, type AutopilotSettings} from '../../../../src/autopilot/core/settings/settings.js'
import {AllGuests} from '../../../../src/autopilot/platforms/proxmox/all-guests.js'
import {readConfig} from '../../../../src/autopilot/restore/bundle/collect.js'
import {SettingsWatch} from '../../../../src/autopilot/server/daemon/settings-watch.js'
import {digestOf} from '../../../../src/config/autopilot-files.js'
import {stateFolder} from '../../../../src/config/locations.js'
import {approve} from '../../../../src/config/project-approval.js'
import {memoryDatabase} from '../../../helpers/autopilot/memory-database.js'
import {StubAutopilot} from '../../../helpers/autopilot/stub-autopilot.js'
import {ConfigFolder} from '../../../helpers/cli/config-folder.js'
import {plain} from '../../../helpers/cli/plain.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

describe('an approved project', () => {
  let home: ConfigFolder
  let file: string
  const at = (name: string): string => path.join(home.path, name)
  const trust = async () => expectOk(await approve(file, digestOf(file), home.environment()))
  const load = () => {
    const {signal} = new AbortController()
    const environment = home.environment({env: {PATH: process.env['PATH']}})
    return loadAutopilot(environment, {file, timeZone: 'UTC', signal, onUnapproved() {}})
  }

  /** Writes a version of each file. The plugin is a link, and loads a library from beside its target. */
  function write(version: string): void {
    const backup = {repository: 'b2:lab', repository_password_command: `echo ${version}`}
    file = home.write('project/homelab-autopilot.yaml', JSON.stringify({backup}))
    const service = {name: version, type: 'generic', backup: false, health_checks: [{type: 'plugin', plugin: 'check'}]}
    home.write('project/services.d/tank.yaml', JSON.stringify(service))
    home.write('project/tools/library', `library=${version}`)
    const script = `. "\${0%/*}/library"; echo '{"warnings": ["${version}", "'$library'"]}'`
    home.write('project/tools/check', `#!/bin/sh\n${script}\n`, 0o755)
  }

  async function check(settings: AutopilotSettings) {
    const answer = await runPlugin(pluginsOf(settings)[0]!, {action: 'check'}, new Programs({}))
    return answer.match(
      ({warnings}) => warnings,
      ({hint}) => hint,
    )
  }

  beforeEach(async () => {
    home = new ConfigFolder()
    write('old')
    fs.mkdirSync(at('project/plugins.d'), {mode: 0o755})
    fs.symlinkSync('../tools/check', at('project/plugins.d/check'))
    await trust()
  })
  afterEach(() => home.remove())

  it('a plugin or library that changed after the approval never runs, also after a restart', async () => {
    const settings = expectOk(await load())
    const found = expectOk(pluginsOf(settings)[0]!.find())
    write('new')
    expect(fs.readFileSync(found, 'utf8'), 'between the check and the start').not.to.contain('new')
    expect(await check(settings)).to.deep.equal(['old', 'old'])
    const restarted = expectOk(await load())
    expect([restarted.services[0]?.name, await check(restarted)]).to.deep.equal(['old', ['old', 'old']])
    await trust()
    expect(await check(expectOk(await load()))).to.deep.equal(['new', 'new'])
  })

  it('the recovery bundle runs no secret command that changed after the approval', async () => {
    const autopilot = new StubAutopilot({settings: expectOk(await load())})
    write('new')
    const environment = home.environment({env: {PATH: process.env['PATH']}})
    const {files} = expectOk(await readConfig(autopilot, environment, true))
    expect(files.find(({path: name}) => name.endsWith('repository_password'))?.text).to.equal('old\n')
  })

  it('a daemon that starts with a changed project reports it, and switches after the approval', async () => {
    await load()
    write('new')
    const autopilot = new StubAutopilot({settings: expectOk(await load()), database: await memoryDatabase()})
    const open = async (settings: AutopilotSettings) => new StubAutopilot({settings})
    const watch = new SettingsWatch(autopilot, {load, open}, home.environment())
    expect(await watch.next()).to.equal(undefined)
    expect(plain(autopilot.fileProblem))
      .to.contain('keeps running the approved version')
      .and.contain('homelab config trust')
    await trust()
    expect(await check((await watch.next())!.settings)).to.deep.equal(['new', 'new'])
  })

  it('a daemon keeps its plugins while invalid versions are approved', async () => {
    const settings = expectOk(await load())
    for (const typo of ['servics: []', 'servces: []', 'srvices: []']) {
      fs.writeFileSync(file, typo)
      await trust()
      expect((await load()).isErr()).to.equal(true)
    }

    expect(await check(settings)).to.deep.equal(['old', 'old'])
  })

  it('a daemon still finds new guests while its project waits for approval', async () => {
    fs.writeFileSync(file, 'guests: all')
    await trust()
    const autopilot = new StubAutopilot({settings: expectOk(await load())})
    const guests = [{service: 'photos', vmid: 100}]
    autopilot.part(AllGuests).refresh = (() => okAsync(guests)) as never
    let received: readonly unknown[] | undefined
    const loadWith = (known?: readonly unknown[]) => {
      received = known
      return load()
    }

    write('new')
    await new SettingsWatch(autopilot, {load: loadWith, open: async () => autopilot}, home.environment()).next()
    expect(received).to.equal(guests)
    expect(plain(autopilot.fileProblem)).to.contain('keeps running the approved version')
  })

  it('without a usable state folder, a plugin runs only while the project is unchanged', async () => {
    fs.mkdirSync(stateFolder(home.environment()), {recursive: true})
    fs.writeFileSync(path.join(stateFolder(home.environment()), 'approved'), '')
    const settings = expectOk(await load())
    expect(await check(settings)).to.deep.equal(['old', 'old'])
    write('new')
    expect(plain(await check(settings))).to.contain('homelab config trust')
  })

  it('making a plugin executable needs no new approval', async () => {
    fs.chmodSync(at('project/tools/check'), 0o644)
    const settings = expectOk(await load())
    expect(expectErr(pluginsOf(settings)[0]!.find()).message).to.contain(at('project/plugins.d/check'))
    fs.chmodSync(at('project/tools/check'), 0o755)
    expect(await check(settings)).to.deep.equal(['old', 'old'])
  })
})
