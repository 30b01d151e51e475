import fs from 'node:fs'
import {expect} from 'chai'
import {EXIT_CODES} from '../../../../src/domain/failure.js'
import {alertChannel, alertsOf, backToOk, statusOf, succeed, type Site} from '../../../helpers/autopilot/back-to-ok.js'
import {FolderSite} from '../../../helpers/autopilot/folder-site.js'
import {GuestSite} from '../../../helpers/autopilot/guest-site.js'
import {pathWithLocalSsh} from '../../../helpers/autopilot/local-ssh.js'
import {answer} from '../../../helpers/cli/transcript.js'
import {ALLOW_SSH} from '../../../helpers/network/fake-ssh.js'
import {startCluster} from '../../../helpers/proxmox/cluster.js'

const FILE = 'homelab-autopilot.yaml'
/** A small folder that every system has. One in /tmp would count as no data. */
const MEDIA = '/etc/skel'
const DISK = 'local-lvm:vm-200-disk-1,mp=/data,size=1G'

/** Tells for each command whether it calls the service ok. */
async function verdicts(site: Site, machine: string) {
  const {service} = site
  const succeeds = async (...argv: string[]) => (await site.homelab(...argv)).exitCode === 0
  const [newest] = (await succeed(site, 'autopilot', 'backup', 'list', service, '--json')).json<{state: string}[]>()
  return {
    status: await succeeds('autopilot', 'status', service),
    forecast: await succeeds('autopilot', 'status', service, '--lost', machine),
    drill: await succeeds('autopilot', 'drill', 'recover'),
    list: newest!.state === 'ok',
    verify: await succeeds('autopilot', 'backup', 'verify', service),
  }
}

const ALL_OK = {status: true, forecast: true, drill: true, list: true, verify: true}
/** `backup list` and `backup verify` judge only what a backup holds. */
const PART_LOST = {...ALL_OK, status: false, forecast: false, drill: false}

describe('all commands agree about a part of a guest that no backup holds', () => {
  let site: GuestSite
  const at = (name: string): string => `${site.home.path}/${name}`
  const guests = () => site.cluster.simulator.world.store.of('guests')
  const node = (): string => guests().get(200)!.node
  const change = (vmid: number, changes: object) =>
    guests().update(vmid, {config: {...guests().get(vmid)!.config, ...changes}})
  const configure = (service: object = {}, ...others: object[]) => {
    const backup = {storage: 'nas', root: at('backups'), restore_testing: {enabled: false}}
    const hypervisor = fs.existsSync(at('config.yaml')) ? {context: 'lab'} : undefined
    const services = [{name: 'dns', type: 'lxc', ...service}, ...others]
    site.home.write(FILE, JSON.stringify({hypervisor, backup, notifications: [alertChannel(site.alertFile)], services}))
  }

  async function audit(): Promise<string> {
    const {findings} = (await site.homelab('proxmox', 'backup', 'audit', 'dns', '--json')).json()
    const about = findings.filter(({code}: {code: string}) => /^(?:disk-excluded|host-data)$/.test(code))
    return about[0]?.severity ?? 'ok'
  }

  beforeEach(async () => {
    site = new GuestSite(await startCluster())
    site.env = {...ALLOW_SSH, PATH: pathWithLocalSsh(at('bin'))}
    fs.writeFileSync(at('bin/whoami'), '#!/bin/sh\necho root\n', {mode: 0o755})
    fs.writeFileSync(at('bin/hostname'), `#!/bin/sh\necho ${node()}\n`, {mode: 0o755})
    fs.mkdirSync(at('backups'))
    configure()
  })
  afterEach(() => site.stop())

  for (const [kind, mp0] of [
    ['a mount point without the backup option', DISK],
    ['a bind mount', '/srv,mp=/data'],
  ]) {
    it(`${kind} is a problem until it is waived, and casts no doubt on the backup`, async () => {
      change(200, {mp0})
      await site.run('autopilot backup run')
      expect(await verdicts(site, node())).to.deep.equal(PART_LOST)
      expect(await audit()).to.equal('problem')
      const {stdout} = await site.homelab('autopilot', 'status', '-o', 'table')
      expect(stdout, stdout).to.match(/dns .*problem.* ok /)
      await site.run('autopilot restore dns --as dns-copy --dry-run')

      configure({not_backed_up: ['mp0']})
      expect(await audit()).to.equal('ok')
      await site.run('autopilot backup run _cluster')
      expect(await verdicts(site, node())).to.deep.equal(ALL_OK)
    })
  }

  it('a bind mount that another service backs up is no problem', async () => {
    change(200, {mp0: `${MEDIA},mp=/data`})
    expect(await audit()).to.equal('problem')
    configure({}, {name: 'media', type: 'generic', host: `root@${node()}`, backup_paths: [MEDIA]})
    await site.run('autopilot backup run')
    const {problem, state} = await statusOf(site)
    expect(state, String(problem)).to.equal('ok')
    expect(await audit()).to.equal('ok')
  })

  it('the parts of all services cause one alert, and one ignore waives them', async () => {
    const {fingerprint, tokenId, tokenSecret, url} = site.cluster.simulator
    const lab = {endpoints: [url], fingerprint, token: {id: tokenId, secret: tokenSecret}}
    fs.writeFileSync(at('config.yaml'), JSON.stringify({currentContext: 'lab', contexts: {lab}}), {mode: 0o600})
    site.home.write('elsewhere/film.mkv', 'film')
    site.home.write('photos/cat.jpg', 'cat')
    fs.symlinkSync(at('elsewhere'), at('photos/link'))
    change(200, {mp0: DISK, mp1: '/srv,mp=/srv'})
    configure({}, {name: 'photos', type: 'generic', backup_paths: [at('photos')]})
    await site.run('autopilot backup run')
    const {exitCode, stderr} = await site.homelab('autopilot', 'status', '-o', 'table')
    expect(exitCode).to.equal(EXIT_CODES['check-failed'])
    expect(alertsOf(site).filter(({title}) => title?.includes('in no backup'))).to.have.length(1)

    const ids = /none of these components needs a backup:\s+homelab autopilot ignore (.*)/.exec(stderr)![1]!.split(' ')
    expect(ids).to.have.length(3)
    const before = site.home.read(FILE)
    expect((await site.homelab('autopilot', 'ignore', ...ids, 'ffffff')).exitCode).to.equal(EXIT_CODES['not-found'])
    expect(site.home.read(FILE)).to.equal(before)

    const {results} = (await site.homelab('autopilot', 'ignore', ...ids, '--json')).json()
    expect(results, JSON.stringify(results)).to.have.length(3)
    await site.run('autopilot status')
    expect(alertsOf(site).filter(({phase}) => phase === 'ends')).to.deep.equal([])
  })

  describe('autopilot init', () => {
    const init = (...answers: string[]) =>
      answer(site.cluster, ['autopilot', 'init'], {configDir: site.home.path, env: site.env}, answers)
    const onlyDns = () => {
      for (const {vmid} of [...guests().values()]) if (vmid !== 200) guests().delete(vmid)

      change(200, {mp0: DISK})
    }

    it('names a part with --yes, and waives nothing', async () => {
      onlyDns()
      expect((await site.run('autopilot init --yes')).stderr).to.match(/no backup will hold[^]*dns, mp0/)
      expect(site.home.read(FILE)).not.to.contain('not_backed_up')
    })

    it('waives a part if the owner says so', async () => {
      onlyDns()
      expect((await init('↓↓')).exitCode).to.equal(0)
      expect(site.home.read(FILE)).to.match(/not_backed_up.*mp0/)
    })

    it('adds a service for a bind mount if the owner says so', async () => {
      onlyDns()
      change(200, {mp0: `${MEDIA},mp=/data`})
      const {exitCode, stderr} = await init('')
      expect(exitCode, stderr).to.equal(0)
      expect(site.home.read(FILE), stderr).to.contain(MEDIA)
      expect(await audit()).to.equal('ok')
    })

    it('turns on the backup option of a disk if the owner says so', async () => {
      onlyDns()
      await site.run('lxc stop dns --yes')
      expect((await init('')).exitCode).to.equal(0)
      expect(guests().get(200)!.config['mp0']).to.contain('backup=1')
    })
  })
})

describe('all commands agree about a folder that a backup only links to', () => {
  let site: FolderSite
  beforeEach(() => {
    site = new FolderSite()
    site.write('elsewhere/dog.jpg', 'dog')
    fs.symlinkSync(site.at('elsewhere'), site.at('photos/more'))
  })
  afterEach(() => site.remove())

  it('is a problem, while the backup is ok and can be restored', async () => {
    await succeed(site, 'autopilot', 'backup', 'run')
    expect(await verdicts(site, 'this-computer')).to.deep.equal(PART_LOST)
    await succeed(site, 'autopilot', 'restore', 'photos', '--to', site.at('back'))
  })

  backToOk('part-unsaved', 'the folder is added to the service', () => site, {
    cause: () => succeed(site, 'autopilot', 'backup', 'run'),
    follow({text}) {
      expect(text).to.contain('add it to backup_paths')
      site.configure({}, {backup_paths: [site.at('photos'), site.at('elsewhere')]})
    },
  })

  backToOk('part-unsaved', 'the folder is waived', () => site, {
    cause: () => succeed(site, 'autopilot', 'backup', 'run'),
    follow: (advice) => advice.run('autopilot ignore'),
    nextRun() {},
    allClears: 0,
  })
})
