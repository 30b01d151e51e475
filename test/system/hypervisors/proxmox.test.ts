import path from 'node:path'
import {NodeArchives} from '../../helpers/autopilot/fire/node-archives.js'
import {startCluster} from '../../helpers/proxmox/cluster.js'
import {hypervisorContract} from './contract.js'

// Simulated disks have no contents. The serial number of the disk stands for them, because backups and snapshots include it.
const SERIAL = /,serial=(\w+)/

hypervisorContract('Proxmox VE (simulator)', async (folder) => {
  const cluster = await startCluster()
  const archives = new NodeArchives(cluster.simulator, path.join(folder.path, 'node'))
  cluster.intercept = () => void archives.sync()
  const records = () => cluster.simulator.world.store.of('guests')
  const find = (name: string) => [...records().values()].find(({config}) => config['name'] === name)!

  return {
    service: {name: 'db', type: 'vm'},
    initFlags: [],
    host: 'pve1',
    backup: {storage: 'nas'},
    env: {...cluster.env, ...archives.env, PATH: `${archives.programs}:${process.env['PATH']}`},
    guests: () => [...records().values()].map(({config}) => String(config['name'] ?? config['hostname'])),
    isRunning: (guest) => find(guest).run !== undefined,
    snapshots: (guest) => Object.keys(find(guest).snapshots ?? {}),
    read: (guest) => SERIAL.exec(String(find(guest).config['scsi0']))?.[1] ?? '',
    write(guest, text) {
      const record = find(guest)
      const scsi0 = `${String(record.config['scsi0']).replace(SERIAL, '')},serial=${text}`
      records().put(String(record.vmid), {...record, config: {...record.config, scsi0}})
    },
    remove: () => cluster.stop(),
  }
})
