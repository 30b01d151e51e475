import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {alertsOf, backToOk, statusOf, type Site} from '../../../helpers/autopilot/back-to-ok.js'
import {GuestSite} from '../../../helpers/autopilot/guest-site.js'
import {OTHER_CONTAINER} from '../../../helpers/guests/other-identity.js'
import {fakeSsh, type FakeSsh} from '../../../helpers/network/fake-ssh.js'
import {startCluster} from '../../../helpers/proxmox/cluster.js'

describe('the way back to ok: Proxmox guests', () => {
  let site: GuestSite
  let ssh: FakeSsh

  beforeEach(async () => {
    site = new GuestSite(await startCluster())
    ssh = fakeSsh()
  })
  afterEach(async () => {
    ssh.remove()
    await site.stop()
  })

  async function night(exitCode = 0): Promise<void> {
    await site.nextDay()
    const outcome = await site.homelab('autopilot', 'backup', 'run')
    expect(outcome.exitCode, outcome.stdout + outcome.stderr).to.equal(exitCode)
  }

  function changeGuest(changes: Record<string, string>): void {
    const guests = site.cluster.simulator.world.store.of('guests')
    guests.update(200, {config: {...guests.get(200)!.config, ...changes}})
  }

  it('a backup run sends one alert about a new disk that it leaves out', async () => {
    const alertsAboutDisk = () => alertsOf(site).filter(({text}) => text.includes('mp0'))
    await night()
    await site.run('lxc disk add dns local-lvm:8GiB,backup=0 --mount /data')
    await night()
    expect(alertsAboutDisk()).to.have.length(1)
    await night()
    await statusOf(site)
    expect(alertsAboutDisk()).to.have.length(1)
  })

  backToOk('component-excluded', 'the disk is included again', () => site, {
    async cause() {
      await site.run('lxc stop dns --yes')
      await site.run('lxc disk add dns local-lvm:1GiB,backup=1 --mount /data')
      await night()
      changeGuest({mp0: 'local-lvm:vm-200-disk-1,mp=/data,backup=0,size=1G'})
      await night(10)
    },
    follow: (advice) => advice.run('proxmox lxc disk set'),
    nextRun: night,
  })

  backToOk('guest-disk-full', 'the disk is grown', () => site, {
    async cause() {
      await site.cluster.simulator.faults.add({kind: 'guest-disk-full', vmid: 200})
      await night()
      await site.homelab('autopilot', 'check')
      await night()
    },
    async follow(advice) {
      await advice.run('proxmox lxc disk resize', '--yes')
      await site.cluster.simulator.faults.clear()
      await site.nextDay()
    },
    nextRun: () => site.homelab('autopilot', 'check'),
  })

  backToOk('guest-replaced', 'the new guest is acknowledged', () => site, {
    async cause() {
      await night()
      changeGuest(OTHER_CONTAINER)
      await night()
    },
    follow: (advice) => advice.run('autopilot ack'),
    nextRun: night,
  })

  backToOk('not-restorable', 'SSH to the nodes is allowed', () => site, {
    async cause() {
      ssh.fail('Permission denied (publickey).')
      site.env = ssh.env
      site.configure({fallback_storage: 'nas'}, {not_backed_up: ['mp0']})
      changeGuest({mp0: '/srv/media,mp=/media'})
      await night()
    },
    follow({text}) {
      expect(text).to.contain('Allow SSH as root')
      site.env = {}
    },
    nextRun: night,
  })

  /** The export belongs to no service, so `status` prints its finding as a note. This site adds it to the JSON. */
  const withExportNotes = (): Site => ({
    service: site.service,
    alertFile: site.alertFile,
    async homelab(...argv) {
      const outcome = await site.homelab(...argv)
      if (argv[1] !== 'status') return outcome

      const nextSteps = (await site.run('autopilot status')).stderr.match(/cannot export the cluster.*/g)
      if (nextSteps === null) return outcome

      const findings = [{kind: 'export-failed', severity: 'warning', nextSteps}]
      return {...outcome, json: () => ({...outcome.json(), findings})}
    },
  })

  backToOk('export-failed', 'the export is repeated after its folder is repaired', withExportNotes, {
    async cause() {
      site.configure({fallback_storage: 'nas', root: path.join(site.home.path, 'main')})
      site.home.write('main/_cluster', '')
      // In the morning, the run of 03:30 is still in its grace period, and does not count as missed.
      for (let day = 0; day < 4; day++) await night()
    },
    async follow(advice) {
      fs.rmSync(path.join(site.home.path, 'main/_cluster'))
      await advice.run('autopilot backup run _cluster')
    },
    nextRun: night,
  })

  backToOk('audit', 'the disabled job is enabled again', () => site, {
    async cause() {
      site.configure({})
      await site.run('job create dns --id nightly --storage nas --schedule 02:00')
      await site.nextDay()
      await statusOf(site)
      await site.run('job set nightly --disable')
    },
    follow: (advice) => advice.run('proxmox job'),
    nextRun: () => site.nextDay(),
  })
})
