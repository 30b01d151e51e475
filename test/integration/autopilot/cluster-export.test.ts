import fs from 'node:fs'
import path from 'node:path'
import {setTimeout} from 'node:timers/promises'
import {expect} from 'chai'
import {systemClock} from '../../../src/domain/time/clock.js'
import {useHomelab} from '../../helpers/fixture.js'

const DAY_MS = 86_400_000

describe('the daily cluster export', () => {
  let day: number
  const homelab = useHomelab({defaults: () => ({runtime: {now: () => Date.now() + day * DAY_MS}})})
  beforeEach(() => {
    day = 0
  })

  const at = (name: string): string => path.join(homelab.folder.path, name)

  function configure(backup: object): void {
    const notifications = [{type: 'command', command: ['sh', '-c', `cat >> ${at('alerts')}`]}]
    const services = [{name: 'dns', type: 'lxc', backup: false}]
    const file = {state_dir: at('state'), backup: {compression: false, ...backup}, notifications, services}
    fs.writeFileSync(at('homelab-autopilot.yaml'), JSON.stringify(file))
  }

  it('diff shows created, changed and deleted resources, and an earlier export can be applied', async () => {
    configure({root: at('main')})
    await homelab.run('api post /access/groups -d groupid=family -d comment=old')
    await homelab.run('api post /access/groups -d groupid=guests')
    await homelab.run('autopilot backup run')
    expect((await homelab.run('diff --since 0s')).stdout).to.equal('No differences.\n')

    day = 3
    await homelab.run('api put /access/groups/family -d comment=new')
    await homelab.run('api delete /access/groups/guests --yes')
    await homelab.run('api post /access/groups -d groupid=friends')
    await homelab.run('autopilot backup run')
    day = 4
    await homelab.run('diff --since 12h')
    const {stdout} = await homelab.run('diff --since 2d', {exitCode: 1})
    expect(stdout).to.contain('~ group family\n    ~ comment: old -> new\n')
    expect(stdout).to.contain('- group guests\n').and.contain('+ group friends\n')
    expect(stdout).to.match(/1 created, 1 changed, 1 deleted, \d+ unchanged\.\n$/)
    const oldest = await homelab.run('diff --since 30d --json', {exitCode: 1})
    expect(oldest.stderr).to.contain('no export is that old')
    expect(oldest.json()).to.have.keys('equal', 'export', 'resources')
    expect(fs.existsSync(at('alerts'))).to.equal(false)

    await homelab.run('autopilot backup restore _cluster --before 2d --to old')
    expect(fs.statSync(at('old/groups/family.yaml')).mode & 0o077).to.equal(0)
    await homelab.run('apply -f old/groups --yes')
    expect((await homelab.run('diff --since 2d', {exitCode: 1})).stdout).to.match(/1 created, \d+ unchanged/)
    const refused = await homelab.run('autopilot backup restore _cluster --in-place --yes --json', {exitCode: 8})
    expect(refused.json().error.hint).to.contain('apply -f')
  })

  it('the export reaches the copies if the primary destination is a Proxmox storage, and survives a lost state folder', async () => {
    configure({storage: 'nas', copies: [{name: 'usb', root: at('usb')}]})
    await homelab.run('autopilot backup run')
    expect(fs.statSync(at('state/exports/_cluster')).mode & 0o077).to.equal(0)
    expect(await homelab.json('autopilot status')).to.have.length(1)
    await homelab.run('autopilot backup verify _cluster --from usb')

    fs.rmSync(at('state'), {recursive: true})
    expect((await homelab.run('diff --since 0s')).stderr).to.contain('using the copy in usb')
    expect(await homelab.json('autopilot backup list _cluster')).to.have.length(1)
  })

  it('uses a copy if the export is damaged, and deletes old exports', async () => {
    configure({root: at('main'), retention: {keep_last: 1}, copies: [{name: 'usb', root: at('usb')}]})
    for (day of [0, 1]) await homelab.run('autopilot backup run _cluster')

    const archives = fs.readdirSync(at('main/_cluster')).filter((name) => name.endsWith('.tar'))
    expect(archives).to.have.length(1)
    const file = at(`main/_cluster/${archives[0]}`)
    fs.writeFileSync(file, fs.readFileSync(file, 'latin1').replace('kind: user', 'kind: usex'), 'latin1')
    expect((await homelab.run('diff --since 0s')).stderr).to.contain('the copy in usb')
  })

  it('diff names the resources on an offline node, and never reports them as deleted or created', async () => {
    configure({storage: 'nas'})
    const actions = async (since: string) => {
      const {resources} = await homelab.json(`diff --since ${since}`, {exitCode: 1})
      return new Set(resources.map(({action}: {action: string}) => action))
    }

    await homelab.run('autopilot backup run')
    await homelab.cluster.simulator.powerOff('pve3')
    expect(await actions('0s')).to.have.keys('none', 'unknown')

    day = 1
    await homelab.run('autopilot backup run')
    expect((await homelab.run('autopilot status')).stderr).to.match(
      /the last export of the cluster config is incomplete .*pve3/,
    )
    await homelab.cluster.simulator.powerOn('pve3')
    expect(await actions('0s')).to.have.keys('none', 'unknown')
  })

  it('alerts once if exports keep failing, without failing the backups', async () => {
    fs.mkdirSync(at('main'))
    fs.writeFileSync(at('main/_cluster'), '')
    configure({root: at('main')})
    expect((await homelab.run('autopilot backup run')).stderr).to.contain('cannot store the recovery bundle')
    expect(fs.existsSync(at('alerts'))).to.equal(false)
    for (day of [3, 4]) await homelab.run('autopilot backup run')

    const alerts = fs.readFileSync(at('alerts'), 'utf8')
    expect(alerts.match(/"title":"_cluster: cluster configuration is not exported"/g)).to.have.length(1)
    expect((await homelab.run('autopilot status')).stderr).to.contain('cannot export the cluster')
  })

  it('the daemon exports the cluster on a day without scheduled backups', async () => {
    configure({root: at('main'), schedule: '0 3 29 2 *'})
    const isStored = () =>
      fs.existsSync(at('main/_cluster')) && fs.readdirSync(at('main/_cluster')).some((name) => name.endsWith('.json'))
    // The first start only records its time. The second one catches up on the export that was missed since.
    // It is two days later, because a day can have 25 hours.
    for (day of [0, 2]) {
      let isWorking = false
      const sleep: typeof systemClock.sleep = (...args) => {
        isWorking = true
        return systemClock.sleep(...args)
      }

      const daemon = homelab.start('autopilot serve --listen 127.0.0.1:0', {runtime: {sleep}})
      const isDone = () => (day === 0 ? isWorking : isStored())
      while (!isDone()) await setTimeout(20)
      daemon.signal('SIGTERM')
      await daemon
    }

    await homelab.run('diff --since 0s')
  })

  it('diff explains how to create an export, and exports can be turned off', async () => {
    expect((await homelab.run('diff --since 7d', {exitCode: 5})).stderr).to.contain('autopilot init')
    configure({root: at('main')})
    expect((await homelab.run('diff --since 7d', {exitCode: 5})).stderr).to.contain(
      'homelab autopilot backup run _cluster',
    )
    await homelab.run('diff --since 7d -f cluster', {exitCode: 2})
    await homelab.run('diff', {exitCode: 2})
    configure({root: at('main'), export_cluster: false})
    await homelab.run('autopilot backup run')
    expect(fs.existsSync(at('main'))).to.equal(false)
    expect((await homelab.run('diff --since 7d', {exitCode: 5})).stderr).to.contain('export_cluster')
  })
})
