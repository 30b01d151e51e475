import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {ImageServer} from '../helpers/network/image-server.js'
import {bootCloudKernel} from '../helpers/programs/cloud-kernel.js'
import {startCluster, type TestCluster} from '../helpers/proxmox/cluster.js'

type Config = Readonly<Record<string, string>>

/** Prints the first line of every drive that the kernel has found. */
const READ_DRIVES = 'for drive in $(ls /sys/block); do head -c 512 /dev/$drive | head -n 1; done'

/** QEMU's arguments for a drive and its controller, after `print_drivedevice_full` of qemu-server. */
function deviceArguments(config: Config, slot: string, isCdrom: boolean): string[] {
  const [, bus, number] = /^(\D+)(\d+)$/.exec(slot)!
  const index = Number(number)
  const kind = isCdrom ? 'cd' : 'hd'
  if (bus === 'scsi' && config['scsihw'] === 'virtio-scsi-single') {
    const controller = `virtio-scsi-pci,id=virtioscsi${index},bus=pci.3,addr=${(index + 1).toString(16)}`
    const drive = `scsi-${kind},bus=virtioscsi${index}.0,channel=0,scsi-id=0,lun=${index},drive=${slot}`
    return ['-device', controller, '-device', drive]
  }

  if (bus !== 'ide') throw new Error(`this test cannot attach ${slot} with ${config['scsihw']}`)

  // Each port of q35's AHCI controller has only one unit.
  const port = Math.floor(index / 2)
  const address = config['machine'] === 'q35' ? `ide.${port + (index % 2) * 2}` : `ide.${port},unit=${index % 2}`
  return ['-device', `ide-${kind},bus=${address},drive=${slot}`]
}

describe("Debian's cloud kernel in real QEMU", function () {
  this.timeout('10m')
  let cluster: TestCluster
  let web: ImageServer
  let folder: string

  beforeEach(async () => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-boot-'))
    cluster = await startCluster({pveVersion: '9.2'})
    web = await ImageServer.start()
  })

  afterEach(async () => {
    web.close()
    await cluster.stop()
    fs.rmSync(folder, {recursive: true})
  })

  async function run(...argv: string[]) {
    const {exitCode, json} = await cluster.run(['proxmox', ...argv, '--json'], {configDir: web.configuration.path})
    expect(exitCode, JSON.stringify(json())).to.equal(0)
    return json()
  }

  const configOf = async (name: string): Promise<Config> => (await run('vm', 'show', name)).config

  async function createFromImage(): Promise<Config> {
    await run('vm', 'create', 'web', '--image', web.url, '--node', 'pve3', '--user', 'ops', '--ip', 'dhcp')
    return configOf('web')
  }

  /** Boots a machine with the drives of a VM, and returns which of `disk` and `cloud-init` the guest can read. */
  async function visibleDrives(config: Config): Promise<string[]> {
    const hardware = ['-machine', config['machine'] ?? 'pc', '-device', 'pci-bridge,id=pci.3,chassis_nr=3']
    for (const [slot, value] of Object.entries(config)) {
      if (!/^(?:ide|sata|scsi|virtio)\d+$/.test(slot)) continue

      const isCloudInit = value.includes('cloudinit')
      const content = Buffer.alloc(4 * 1024 * 1024)
      content.write(`drive=${isCloudInit ? 'cloud-init' : 'disk'}\n`)
      fs.writeFileSync(path.join(folder, slot), content)
      hardware.push('-drive', `file=${slot},id=${slot},if=none,format=raw,media=${isCloudInit ? 'cdrom' : 'disk'}`)
      hardware.push(...deviceArguments(config, slot, isCloudInit))
    }

    const output = await bootCloudKernel({folder, hardware, script: READ_DRIVES})
    return [...output.matchAll(/drive=([\w-]+)/g)].map(([, name]) => name!)
  }

  it('sees the disk and the cloud-init drive of "vm create --image"', async () => {
    expect(await visibleDrives(await createFromImage())).to.have.members(['disk', 'cloud-init'])
  })

  it('sees the disk and the cloud-init drive of "template build"', async () => {
    await run('template', 'build', 'lab-1', '--nodes', 'pve3')
    expect(await visibleDrives(await configOf('lab-1'))).to.have.members(['disk', 'cloud-init'])
  })

  it('sees a cloud-init drive on ide2 of i440fx, but not of q35', async () => {
    const config = {scsihw: 'virtio-scsi-single', scsi0: 'local-lvm:8', ide2: 'local-lvm:cloudinit'}
    expect(await visibleDrives({...config, machine: 'pc'})).to.have.members(['disk', 'cloud-init'])
    expect(await visibleDrives({...config, machine: 'q35'})).to.have.members(['disk'])
  })
})
