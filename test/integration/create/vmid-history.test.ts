import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'
import {limitedToken} from '../../helpers/proxmox/limited-token.js'

describe('the VMID of a deleted guest', () => {
  const homelab = useHomelab({cluster: {fixture: 'demo-backups'}})
  const EMPTY = '--empty --node pve1'
  let deletion: string

  beforeEach(async () => {
    deletion = (await homelab.run('vm delete git --force --yes')).stderr
  })

  it('delete and doctor name its backups with their size', async () => {
    expect(deletion).to.match(/git \(VM 101\) leaves 7 backups \([\d.]+ ?GiB\) on nas/)

    const {findings} = await homelab.json('doctor --check backups', {exitCode: 'any'})
    const orphaned = findings.filter(({code}: {code: string}) => code === 'backups-orphaned')
    expect(orphaned).to.have.length(1)
    expect(orphaned[0]).to.include({subject: 'VMID 101', severity: 'notice'})
    expect(orphaned[0].message).to.match(/7 backups \([\d.]+ ?GiB\) on nas/)
  })

  for (const line of [
    'vm create toy ubuntu-22.04',
    `vm create toy ${EMPTY} --vmid 100-110`,
    'vm clone scratch toy',
    'lxc create toy debian-12',
    'backup restore scratch --as toy',
  ]) {
    it(`is skipped by ${line}`, async () => {
      expect(await homelab.json(line)).to.include({vmid: 104})
    })
  }

  it('is skipped while only its backups are left, or only a job includes or excludes it', async () => {
    await homelab.run('api put /cluster/backup/nightly -d vmid=100,104')
    await homelab.run('api post /cluster/backup -d all=1 -d exclude=105 -d storage=nas -d schedule=03:00')

    expect(await homelab.json(`vm create toy ${EMPTY} --dry-run`)).to.include({vmid: 106})
  })

  for (const vmid of ['101', '100-103']) {
    it(`is used with a warning for --vmid ${vmid}`, async () => {
      const created = await homelab.json(`vm create toy ${EMPTY} --vmid ${vmid}`)

      expect(created.vmid).to.equal(101)
      expect(created.warnings.join('\n'))
        .to.match(/VMID 101 still has 7 backups/)
        .and.match(/backup job nightly already names VMID 101/)
    })
  }

  for (const line of ['backup restore 101', 'backup restore 101 --keep-identity']) {
    it(`goes back to its guest in ${line}`, async () => {
      const {json, stderr} = await homelab.run(`${line} --json`)

      expect(json()).to.include({vmid: 101, name: 'git'})
      expect(stderr).not.to.contain('earlier guest')
    })
  }

  it('costs one request for the jobs and one for each storage, also for several guests', async () => {
    homelab.cluster.requests.length = 0
    await homelab.run(`vm create toy ${EMPTY} --count 3`)

    const reads = homelab.cluster.requests.map(({path}) => path).filter((path) => /\/(?:backup|content)$/.test(path))
    expect(reads).to.include('/cluster/backup')
    expect(reads.filter((path) => path.includes('/nas/'))).to.have.length(1)
    expect(new Set(reads).size).to.equal(reads.length)
  })

  it('is not checked, in silence, by a login that may read neither backups nor jobs', async () => {
    const roles = {'/vms': ['PVEVMAdmin'], '/storage/local-lvm': ['PVEDatastoreUser'], '/sdn': ['PVESDNUser']}
    const env = await limitedToken(homelab.cluster, roles)
    const {json, stderr} = await homelab.run(`vm create toy ${EMPTY} --json`, {env})

    expect(json()).to.include({vmid: 101})
    expect(stderr).not.to.contain('backup')
  })

  it('gets a warning if a storage does not answer in time, and the guest is still created', async () => {
    const answer = Promise.withResolvers<void>()
    homelab.cluster.intercept = ({path}) =>
      path.endsWith('/nas/content') ? {holdAnswer: () => answer.promise} : undefined
    const created = await homelab.json(`vm create toy ${EMPTY}`).finally(answer.resolve)

    expect(created.vmid).to.equal(104)
    expect(created.warnings.join('\n')).to.contain('no answer in time from storage nas')
  })
})
