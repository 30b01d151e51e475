import type {TestCluster} from '../proxmox/cluster.js'

/** Adds a Proxmox Backup Server storage named `pbs` to the demo cluster. */
export function addBackupServer({simulator}: TestCluster): void {
  const storages = simulator.world.store.of('storages')
  const config = {storage: 'pbs', type: 'pbs', content: 'backup', server: '192.0.2.9', datastore: 'main', shared: 1}
  storages.put('pbs', {...storages.get('nas')!, storage: 'pbs', type: 'pbs', config})
}
