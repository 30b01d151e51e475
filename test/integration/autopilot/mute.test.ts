import {expect} from 'chai'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {runCommand} from '../../helpers/cli/run-command.js'

describe('autopilot mute', () => {
  let home: ConfigFolder
  beforeEach(() => {
    home = new ConfigFolder()
    const services = [{name: 'db', type: 'generic', backup: false, health_checks: [{type: 'command', command: 'true'}]}]
    home.write('homelab-autopilot.yaml', JSON.stringify({monitoring: {uplink: []}, services}))
  })
  afterEach(() => home.remove())

  const run = async (...words: readonly string[]) =>
    (await runCommand(['autopilot', ...words, '--json'], {configDir: home.path})).json()

  it('mute accepts only names from the config file, before and after a health check', async () => {
    expect(await run('mute', 'db', '--for', '2h')).to.have.length(1)
    expect((await run('check'))[0].name).to.equal('db')
    expect(await run('mute', 'db', '--off')).to.deep.equal([])
    expect(await run('mute', 'db')).to.deep.equal([{name: 'db'}])
    expect((await run('mute', 'dc')).error.code).to.equal('not-found')
  })

  it('refuses a flag without a name, and mutes everything only for a while', async () => {
    for (const line of ['mute --for 1h', 'mute --off', 'mute --all', 'mute db --all --for 1h', 'unmute']) {
      expect((await run(...line.split(' '))).error.code, line).to.equal('usage')
    }

    expect(await run('mute')).to.deep.equal([])
    expect((await run('mute', '--all', '--for', '1h'))[0]).to.include({name: '*'})
    expect(await run('unmute', '--all')).to.deep.equal([])
  })

  it('is ended by autopilot unmute, also for a service that was removed from the config file', async () => {
    await run('mute', 'db')
    home.write('homelab-autopilot.yaml', 'services: []')
    expect((await run('unmute', 'dc')).error.code).to.equal('not-found')
    expect(await run('mute')).to.have.length(1)
    expect(await run('unmute', 'db')).to.deep.equal([])
  })
})
