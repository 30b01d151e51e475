import {expect} from 'chai'
import type {RecoveryReport} from '../../src/autopilot/restore/recover/report.js'
import {EXIT_CODES} from '../../src/domain/failure.js'
import {FireLab, type Homelab} from '../helpers/autopilot/fire/lab.js'
import {dice} from '../helpers/placement/random-clusters.js'
import {describeAsRoot} from '../helpers/programs/docker.js'
import {send} from '../helpers/resources/resource-lab.js'
import {differencesBetween, ODD_GUESTS} from '../helpers/resources/whole-cluster.js'
import {unmappedDifferences} from './fire/compare.js'
import {recover, type Recovery} from './fire/kills.js'

/** For a thorough run: `FIRE_KILLS=20 FIRE_SEED=$RANDOM`. */
const KILLS = Number(process.env['FIRE_KILLS'] ?? 3)
const SEED = Number(process.env['FIRE_SEED'] ?? 1)

/** Every value that differs on the new node, and the text with which the report must name it. */
const DIFFERENCES: Readonly<Record<string, RegExp>> = {
  '/storage local content': /^storage local: .* the old cluster had content/m,
  '/storage local-lvm': /^storage local-lvm -> local-zfs/m,
  '/storage tank': /^storage tank -> local-zfs/m,
  '/storage local-zfs': /-> local-zfs/,
  '/nodes/phoenix/network vmbr0 bridge_ports': /^node pve1 -> phoenix/m,
  '/nodes/phoenix/network vmbr0 bridge_vlan_aware': /vmbr0: the old management bridge was VLAN-aware/,
  '/nodes/phoenix/network vmbr1 bridge_ports': /vmbr1: the interface is restored without the network port eno2/,
  '/nodes/phoenix/qemu/101/config boot': /Win11-Gaming: boot was/,
  '/nodes/phoenix/qemu/101/config hookscript': /\(101\): the guest is restored without hookscript/,
  '/nodes/phoenix/qemu/101/config hostpci0': /\(101\): the guest is restored without hostpci0/,
  '/nodes/phoenix/qemu/101/config hostpci1': /\(101\): the guest is restored without hostpci1/,
  '/nodes/phoenix/qemu/101/config ide0': /\(101\): the guest is restored without ide0/,
  '/nodes/phoenix/qemu/104/config cicustom': /\(104\): the guest is restored without cicustom/,
  '/nodes/phoenix/qemu/105/config ide0': /desktop-test: ide0 was local:iso/,
  '/nodes/phoenix/qemu/106/config virtio3': /omv: virtio3 was \/dev\/disk/,
  '/nodes/phoenix/qemu/108/config scsi5': /docker: scsi5 was not restored/,
  // Proxmox VE moves the line of an excluded disk to the notes.
  '/nodes/phoenix/qemu/108/config description': /docker: scsi5 was not restored/,
  '/nodes/phoenix/lxc/200/config hookscript': /\(200\): the guest is restored without hookscript/,
}

/** The new node lacks some devices and files of the old one, so the recovery ends as incomplete. */
function reportOf({outcome}: Recovery): RecoveryReport {
  expect(outcome.exitCode, outcome.stdout + outcome.stderr).to.equal(EXIT_CODES.partial)
  return JSON.parse(outcome.stdout)
}

/** Returns the lines of a report that do not depend on the time. */
function linesOf({failures, manual, mapping, services, steps, warnings}: RecoveryReport): string[] {
  return [
    ...services.map(({backupTime, service, status}) => `${service} is ${status}, as of ${backupTime}`),
    ...steps.map(({status, step}) => `${step}: ${status}`),
    ...mapping.map(({from, kind, to}) => `${kind} ${from} -> ${to}`),
    ...[...failures, ...warnings, ...manual].map(({message, subject}) => `${subject}: ${message}`),
  ].sort()
}

describeAsRoot('recovery after a fire', function () {
  this.timeout(900_000)
  const lab = new FireLab()
  let old: Homelab
  let recovery: Recovery
  let recovered: Homelab

  async function expectRunningHomelab({orders, photos}: Homelab): Promise<void> {
    expect(photos).to.equal(old.photos)
    expect(orders).to.equal(old.orders)
    const guests: {vmid: number; status: string}[] = await send(lab.site.cluster, 'GET /cluster/resources', {
      type: 'vm',
    })
    const states = ODD_GUESTS.guests!.map(({running, vmid}) => `${vmid} ${running ? 'running' : 'stopped'}`)
    expect(guests.map(({status, vmid}) => `${vmid} ${status}`)).to.have.members(states)
    expect(lab.site.archives.names(), 'archives left on the node').to.deep.equal([])
    await lab.site.must(['autopilot', 'validate'])
  }

  before(async () => {
    old = await lab.build()
    await lab.burn()
    recovery = await recover(lab)
    reportOf(recovery)
    recovered = await lab.read()
  })
  after(() => lab.stop())

  it('a login and the kit bring the guests, the files, the database and the autopilot back on an empty node @smoke', async () => {
    expect(old.orders.trim().split('\n')).to.have.length(1000)
    await expectRunningHomelab(recovered)
    const {failures, manual, services} = reportOf(recovery)
    const incomplete = services.filter(({status}) => status !== 'healthy' && status !== 'unchecked')
    for (const {lost, message, status} of incomplete) {
      expect([status, lost !== undefined], String(message)).to.deep.equal(['partial', true])
    }

    // The disks that no backup contains have burnt.
    const docker = incomplete.find(({service}) => service === 'docker')
    expect(docker?.lost?.map(({name}) => name).join()).to.contain('scsi5')

    expect(failures.map(({message}) => message).join('\n')).to.contain('restored without hostpci0')
    expect(manual.map(({message}) => message).join('\n')).not.to.match(/restored without|is not restored/)
  })

  it('the recovered cluster differs from the old one only in the mapping and in what the report names', () => {
    const report = reportOf(recovery)
    const differences = unmappedDifferences(old.api, recovered.api, report)
    const places = differences.map((line) => line.replace(/( \d+)?: .*/s, ''))
    expect([...new Set(places)], differences.join('\n')).to.have.members(Object.keys(DIFFERENCES))
    const text = linesOf(report).join('\n')
    expect(text).not.to.contain('storage nas')
    for (const pattern of Object.values(DIFFERENCES)) expect(text).to.match(pattern)

    expect(text)
      .to.contain('user ann@pve: the user needs a new password')
      .and.contain('token ann@pve!scripts: the API token has a new secret')
    expect(recovered.api['/nodes/phoenix/network']).to.satisfy((rows: {cidr?: string}[]) =>
      rows.some(({cidr}) => cidr === '192.0.2.9/24'),
    )
  })

  it(`a recovery that is killed ${KILLS} times has the same result, and downloads no finished service again`, async () => {
    await lab.burn()
    const killed = await recover(lab, {count: KILLS, milestones: recovery.milestones, random: dice(SEED)})
    const context = `killed at:\n${killed.kills.join('\n')}\n`
    expect(linesOf(reportOf(killed)), context).to.deep.equal(linesOf(reportOf(recovery)))
    expect(killed.kills, context).to.have.length(KILLS)
    const homelab = await lab.read()
    expect(differencesBetween(recovered.api, homelab.api), context).to.deep.equal([])
    await expectRunningHomelab(homelab)

    // Each attempt reads the bundle. A service may only be read again while its restore is the current one.
    const downloads = lab.resticCalls().flatMap((call) => /^dump .*\/([^_/][^/]*)\.tar$/.exec(call)?.[1] ?? [])
    const services = reportOf(killed).services.map(({service}) => service)
    expect(
      downloads.filter((name, index) => name !== downloads[index - 1]),
      context,
    ).to.have.members(services)
  })
})
