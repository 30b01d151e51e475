import type {FixtureGuest} from '../../../src/simulator/fixtures/fixture.js'
import {backupContents} from '../../../src/simulator/guest/backup-contents.js'
import {volumeKey, type GuestRecord, type VolumeRecord} from '../../../src/simulator/kernel/state.js'
import {lab} from '../placement/lab.js'
import {dice, type Dice} from '../placement/random-clusters.js'
import {pveFor, startCluster, type TestCluster} from '../proxmox/cluster.js'
import {TrialHome} from './home.js'
import type {TrialReport} from './trials.js'

interface Place {
  readonly cluster: TestCluster
  readonly guest: GuestRecord
  readonly disks: readonly string[]
}

interface GuestFault {
  readonly name: string
  before?(place: Place): Promise<void> | void
  after?(place: Place): Promise<void> | void
  names(place: Place): readonly string[]
}

const DISK = /^(?:scsi|mp|rootfs)\d*$/

/** A VM or container with several disks or mount points, not all of which Proxmox VE backs up. */
function randomGuest(die: Dice, {config, node, vmid}: FixtureGuest): FixtureGuest {
  const isVm = die.chance(0.5)
  const disk = (index: number): string => `nas:${vmid}/vm-${vmid}-disk-${index}.${isVm ? 'qcow2' : 'raw'},size=1G`
  const more = Array.from({length: die.between(0, 3)}, (_, index): [string, string] =>
    isVm
      ? [`scsi${index + 1}`, `${disk(index + 1)}${die.pick(['', ',backup=1', ',backup=0'])}`]
      : [`mp${index}`, `${disk(index + 1)},mp=/mnt/${index}${die.pick(['', ',backup=1', ',backup=0'])}`],
  )
  const name = `guest-${vmid}`
  const own = isVm
    ? {...config, name, scsi0: disk(0)}
    : {arch: 'amd64', hostname: name, memory: 64, ostype: 'debian', rootfs: disk(0)}
  return {
    vmid,
    node,
    type: isVm ? 'qemu' : 'lxc',
    running: true,
    shutdownSeconds: 1,
    config: {...own, ...Object.fromEntries(more)},
  }
}

const archivesOf = ({cluster, guest}: Place): VolumeRecord[] =>
  [...cluster.simulator.world.store.of('volumes').values()]
    .filter(({content, vmid}) => content === 'backup' && vmid === guest.vmid)
    .sort((a, b) => a.ctime - b.ctime)

const FAULTS: readonly GuestFault[] = [
  {
    name: 'a disk is left out from now on',
    before({cluster, disks, guest}) {
      const key = disks.at(-1)!
      const value = `${String(guest.config[key]).replace(/,backup=\d/, '')},backup=0`
      if (key !== 'rootfs') {
        cluster.simulator.world.store.of('guests').update(guest.vmid, {config: {...guest.config, [key]: value}})
      }
    },
    names: ({disks}) => [disks.at(-1) === 'rootfs' ? '' : disks.at(-1)!],
  },
  {
    name: 'the archive is gone',
    after(place) {
      place.cluster.simulator.world.store.of('volumes').delete(volumeKey(archivesOf(place).at(-1)!))
    },
    names: () => ['deleted'],
  },
  {
    name: 'the archive is cut',
    after(place) {
      const volume = archivesOf(place).at(-1)!
      const size = Math.floor(volume.size * 0.9)
      place.cluster.simulator.world.store.of('volumes').update(volumeKey(volume), {size, used: size, inside: null})
    },
    names: (place) => [archivesOf(place).at(-1)!.volid],
  },
  {
    name: 'the connection is lost',
    before({cluster}) {
      cluster.intercept = ({method}) => (method === 'POST' ? {drop: 'before'} : undefined)
    },
    after({cluster}) {
      cluster.intercept = undefined
    },
    names: () => ['connection', 'reach', 'answer'],
  },
  {
    name: 'the storage is full',
    before: async ({cluster}) =>
      void (await cluster.simulator.faults.add({kind: 'storage-full', storage: 'nas'} as never)),
    after: ({cluster}) => cluster.simulator.faults.clear() as never,
    names: () => ['space', 'full'],
  },
]

/** Like `faultTrials`, for guests. A backup must contain every disk and mount point that is not reported as excluded. */
export async function guestFaultTrials(seed: number, guests: number, withFaults: boolean): Promise<TrialReport> {
  const die = dice(seed)
  const cluster = await startCluster({fixture: lab(guests, (guest) => randomGuest(die, {...guest, node: 'pve1'}))})
  const home = new TrialHome('files')
  const report: TrialReport = {differences: [], silent: [], falseAlarms: []}
  try {
    const all = () => [...cluster.simulator.world.store.of('guests').values()]
    const services = all().map(({type, vmid}) => {
      const name = `guest-${vmid}`
      return {name, vmid, settings: {name, vmid, type: type === 'qemu' ? 'vm' : 'lxc'}}
    })
    home.now = Date.now()
    await home.open(services, {storage: 'nas', retention: {keep_last: 2}}, pveFor(cluster))
    for (let day = 0; day < 2; day++) {
      const complaints = await home.backUp(services)
      const states = await home.status()
      home.now = Date.now() + 10_000
      for (const {name} of services) {
        const said = [
          ...complaints.get(name)!,
          ...(states.get(name)?.state === 'ok' ? [] : [JSON.stringify(states.get(name))]),
        ]
        if (said.length > 0) report.falseAlarms.push(`${name}: ${said.join('\n')}`)
      }
    }

    for (const service of services) {
      const guest = all().find(({vmid}) => vmid === service.vmid)!
      const place = {
        cluster,
        guest,
        disks: Object.keys(guest.config)
          .filter((key) => DISK.test(key))
          .sort(),
      }
      const fault = withFaults ? die.pick(FAULTS) : undefined
      await fault?.before?.(place)
      const complaints = (await home.backUp([service])).get(service.name)!
      await fault?.after?.(place)
      const status = (await home.status()).get(service.name)
      const said = [...complaints, ...home.alertsOf(service), JSON.stringify(status)].join('\n')
      const title = `${fault?.name}, ${service.name}`
      if (fault !== undefined && !fault.names(place).some((word) => said.includes(word))) {
        report.silent.push(`${title}: ${said}`)
      }

      for (const {id} of await home.good(service)) {
        const archive = archivesOf(place).find(({volid}) => volid === id)
        const saved = Object.keys((archive && backupContents(archive)?.disks) ?? {})
        const lost = place.disks.filter((key) => !saved.includes(key) && !said.includes(`"${key}"`))
        if (lost.length > 0) report.differences.push(`${title}: ${id} lacks ${lost.join(', ')}`)
      }
    }

    return report
  } finally {
    home.remove()
    await cluster.stop()
  }
}
