import {expect} from 'chai'
import {NOON} from '../helpers/cli/program.js'
import {stepsOn} from '../helpers/guests/guest-steps.js'
import {describeAsRoot} from '../helpers/programs/docker.js'
import {HOST, OPS, ReferenceHome} from './reference-home.js'

const VMID = 300
const [PASSWORD, PING] = ['off-site-password', 'private-ping']
const DEPLOY = 'homelab autopilot deploy --yes'

/** Each test continues where the one before it has ended. */
describeAsRoot("a deployed autopilot's secrets", function () {
  this.bail(true)
  this.timeout(900_000)
  let home: ReferenceHome
  const steps = stepsOn(() => home.cluster)
  const at = (name: string): string => home.docker.at(name)
  const read = (name: string): string => home.container.read(`/root/.config/${name}`).trim()
  const logins = (): string[] => [
    read('homelab/secrets/cluster'),
    home.container.shell('cat /root/.ssh/id_ed25519.pub'),
  ]
  const authorizedKeys = (): string => home.docker.run('cat', at('host/ops/.ssh/authorized_keys'))
  const keyOf = (line: string): string => line.split(' ')[1]!

  /** Returns the files with a secret that vzdump would save. */
  function exposed(): string {
    const secrets = [PASSWORD, PING, 'PRIVATE KEY', read('homelab/secrets/cluster'), read('homelab/secrets/backup-key')]
    const patterns = [...secrets, read('homelab-dashboard/dashboard-token')].map((text) => `-e '${text}'`).join(' ')
    return home.container.shell(`find /root -xdev -type f -exec grep -lF ${patterns} {} + || true`)
  }

  /** Lays the container out as version 0.14.0 did. */
  function useRootDisk(): void {
    home.container.shell('systemctl stop')
    home.container.dissolveVolume()
    home.container.shell(`cd /root
      rm -r .ssh/id_ed25519* .local/share/homelab/autopilot/credentials .local/share/homelab-config
      mv .config/homelab-ssh/key .ssh/id_ed25519; mv .config/homelab-ssh/key.pub .ssh/id_ed25519.pub
      cp -a .config/homelab-dashboard/. .local/share/homelab/autopilot; rm -r .config/homelab-*`)
    const {mp1: _, ...config} = steps.config(VMID)
    home.cluster.simulator.world.store.of('guests').update(VMID, {config})
  }

  before(async () => {
    home = new ReferenceHome()
    await home.start()
    home.write('data/1.jpg', 'photo', 0o644)
    home.docker.run('install', '-d', '-o', String(OPS), at('offsite'))
    const copy = {name: 'away', repository: `sftp:${HOST}:${at('offsite')}/restic`, repository_password: PASSWORD}
    const settings = {
      timezone: NOON,
      hypervisor: {type: 'proxmox'},
      backup: {root: '/mnt/backups', backend: 'restic', restore_testing: {enabled: false}, copies: [copy]},
      heartbeat: `http://127.0.0.1:9/${PING}`,
      deploy: {mount: 'nas:8GiB,mp=/mnt/backups', ssh_from: ['127.0.0.1']},
      services: [{name: 'photos', type: 'generic', host: `sudo://${HOST}`, backup_paths: [at('data')]}],
    }
    home.write('laptop/config/homelab-autopilot.yaml', JSON.stringify(settings))
    await home.homelab(`${DEPLOY} --storage local-lvm --vmid ${VMID}`)
    await home.homelab('homelab autopilot backup run')
  })
  after(() => home.stop())

  it('a new container has none on the disk that its backups include', () => {
    expect(exposed()).to.equal('')
    expect(String(steps.config(VMID)['mp1'])).to.contain('backup=0')
  })

  it('deploy leaves them on the root disk of an older container until the kit is current, and status warns', async () => {
    useRootDisk()
    const before = logins()
    expect((await home.homelab(DEPLOY)).stderr).to.contain('secrets are on the root disk')
    expect([logins(), steps.config(VMID)['mp1']]).to.deep.equal([before, undefined])
    expect((await home.homelab('homelab autopilot status')).stderr).to.contain('secrets are on the root disk')
  })

  it('deploy then moves them, and replaces the token and the SSH key', async () => {
    const [token, key] = logins()
    const kept = () => [read('homelab/secrets/backup-key'), read('homelab-dashboard/dashboard-token')]
    const before = kept()
    await home.homelab('homelab autopilot recovery-kit --check', 10)
    await home.homelab('homelab autopilot recovery-kit --yes')

    expect((await home.homelab(DEPLOY)).stderr).to.contain('still hold the signing key')
    expect([exposed(), kept(), Number(steps.config(VMID)['protection'])]).to.deep.equal(['', before, 1])
    expect(logins()).not.to.include(token).and.not.to.include(key)
    expect(authorizedKeys()).to.contain(keyOf(logins()[1]!)).and.not.to.contain(keyOf(key!))
    expect((await home.homelab('homelab autopilot status')).stderr).not.to.match(/root disk|old SSH key/)
  })

  it('a host that cannot get the new SSH key keeps working with the old one, until the next deploy', async () => {
    const [, key] = logins()
    const keys = at('host/ops/.ssh/authorized_keys')
    const owner = authorizedKeys().split('\n')[0]!
    home.docker.run('sed', '-i', '1d', keys)
    expect((await home.homelab(`${DEPLOY} --adopt ${VMID}`, 9)).stderr).to.contain('old SSH key')
    expect(logins()).not.to.include(key)
    await home.homelab('homelab autopilot backup run photos')

    home.docker.run('sed', '-i', `1i ${owner}`, keys)
    expect((await home.homelab(DEPLOY)).stderr).not.to.contain('old SSH key')
    expect(authorizedKeys()).not.to.contain(keyOf(key!))
  })

  it("the kit's commands bring all of them back from the encrypted bundle, on a new laptop", async () => {
    await home.homelab(`homelab proxmox job create ${VMID} --storage nas --schedule yearly`)
    await home.homelab(`homelab proxmox backup run ${VMID} --storage nas`)
    const rewindContainer = home.container.backUp()
    const {stdout: kit} = await home.homelab('homelab autopilot recovery-kit --yes')
    const [before, signingKey] = [logins(), read('homelab/secrets/backup-key')]

    await home.loseSystemDisk(String(steps.config(VMID)['mp0']).split(',')[0]!)
    rewindContainer()
    await home.logIn()
    home.write('laptop/kit.yaml', kit)
    const [restore, adopt] = [...kit.matchAll(/^# \d\. .*: (homelab autopilot .*)$/gm)].map(([, command]) => command!)
    await home.homelab(`${restore} --yes`)
    const {stderr} = await home.homelab(`${adopt!.replace('kit.yaml', at('laptop/kit.yaml'))} --yes`)

    expect(stderr).to.match(/the recovery bundle of .* in away\n/)
    expect(read('homelab/homelab-autopilot.yaml')).to.contain(PASSWORD).and.to.contain(PING)
    expect([read('homelab/secrets/backup-key'), exposed()]).to.deep.equal([signingKey, ''])
    expect(logins()).not.to.include(before[0]).and.not.to.include(before[1])
    await home.homelab('homelab autopilot backup run')
    await home.homelab('homelab autopilot status')
  })
})
