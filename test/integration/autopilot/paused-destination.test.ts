import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import sinon from 'sinon'
import {useHomelab} from '../../helpers/fixture.js'

const DAY_MS = 86_400_000

describe('a destination with enabled: false', () => {
  let day: number
  const homelab = useHomelab({
    defaults: () => ({env: {HOMELAB_POLL_INTERVAL: '5ms'}, runtime: {now: () => Date.now() + day * DAY_MS}}),
  })
  const at = (name: string): string => path.join(homelab.folder.path, name)
  const stored = (): string[] => fs.readdirSync(at('usb'), {recursive: true}).map(String).sort()

  function configure(usb: object): void {
    const copies = [{name: 'usb', root: at('usb'), place: 'office', ...usb}]
    const services = [{name: 'photos', type: 'generic', backup_paths: [at('photos')]}]
    fs.writeFileSync(at('homelab-autopilot.yaml'), JSON.stringify({backup: {root: at('main'), copies}, services}))
  }

  beforeEach(async () => {
    // Otherwise the copies would share the fate of the primary destination.
    const {statSync} = fs
    sinon.replace(fs, 'statSync', ((file: fs.PathLike, options?: fs.StatSyncOptions) => {
      const stats = statSync(file, options)
      if (String(file).startsWith(at('usb')) && typeof stats?.dev === 'number') stats.dev += 1
      return stats
    }) as typeof statSync)
    fs.mkdirSync(at('photos'))
    fs.writeFileSync(at('photos/cat.jpg'), 'purr')
    configure({})
    for (day of [0, 1]) await homelab.json('autopilot backup run')

    configure({enabled: false, retention: {keep_last: 1}})
    day = 2
  })
  afterEach(() => sinon.restore())

  it('no command adds or deletes anything there, and restores still work', async () => {
    const before = stored()
    const commands = [
      'backup run',
      'backup run _cluster',
      'backup copy',
      'backup list',
      'backup verify --from usb',
      'status',
    ]
    for (const command of commands) await homelab.json(`autopilot ${command}`)

    await homelab.json(`autopilot restore photos --from usb --to ${at('restored')}`)
    await homelab.run('autopilot remove service photos --delete-backups --yes', {exitCode: 9})
    expect(stored()).to.deep.equal(before)
  })

  it('nothing fails or warns while its disk is gone', async () => {
    fs.rmSync(at('usb'), {recursive: true})
    day = 30
    for (const command of ['backup run', 'validate --online', 'status']) {
      const {stderr} = await homelab.run(`autopilot ${command}`)
      expect(stderr).not.to.contain(at('usb'))
    }

    const {copies, state} = await homelab.json('autopilot status photos')
    expect([state, copies[0].state]).to.deep.equal(['ok', 'paused'])
    expect(fs.existsSync(at('usb'))).to.equal(false)
  })

  it('a Proxmox storage gets no second backup of a guest', async () => {
    const storages = homelab.cluster.simulator.world.store.of('storages')
    const nas = storages.get('nas')!
    storages.put('vault', {...nas, storage: 'vault', config: {...nas.config, storage: 'vault', export: '/vault'}})
    const backup = {storage: 'nas', copies: [{name: 'vault', storage: 'vault', enabled: false}]}
    fs.writeFileSync(at('homelab-autopilot.yaml'), JSON.stringify({backup, services: [{name: 'db', type: 'vm'}]}))
    day = 0
    await homelab.json('autopilot backup run')
    expect(await homelab.json('proxmox backup list db --storage vault')).to.deep.equal([])
    expect(await homelab.json('autopilot status db')).to.deep.include({copies: [{place: 'vault', state: 'paused'}]})
  })

  it('backup copy --to says why it copies nothing', async () => {
    const {stderr} = await homelab.run('autopilot backup copy --to usb', {exitCode: 8})
    expect(stderr).to.contain('the destination usb is paused').and.contain('enabled: false')
  })

  it('backup copy names the pause, and does not advise adding a destination', async () => {
    const {stderr, stdout} = await homelab.run('autopilot backup copy')
    expect(stderr + stdout)
      .to.contain('usb is paused')
      .and.not.contain('add copy')
  })

  it('the drill uses the primary destination in its place', async () => {
    fs.rmSync(at('usb'), {recursive: true})
    const {stderr, stdout} = await homelab.run('autopilot drill recover')
    expect(stderr + stdout)
      .to.contain('photos')
      .and.not.contain(at('usb'))
  })

  it('the disaster forecast counts on its copies until they are too old', async () => {
    await homelab.json('autopilot backup run')
    const [recent] = await homelab.json('autopilot status --lost home')
    expect(recent).to.include({state: 'ok', place: 'usb'})

    day = 10
    await homelab.json('autopilot backup run')
    const [old] = await homelab.json('autopilot status --lost home', {exitCode: 10})
    expect(old.problem).to.contain('too old').and.contain('To resume usb')
  })
})
