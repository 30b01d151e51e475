import {EsxiProxy} from '../esxi/proxy.js'
import {PASSWORD} from '../esxi/simulator.js'
import {hypervisorContract} from './contract.js'

hypervisorContract("ESXi, on VMware's simulator", async (folder) => {
  const proxy = await EsxiProxy.start()
  const {address, fingerprint, host} = proxy
  await host.create('web')
  const passwordFile = folder.write('esxi-password', PASSWORD)
  return {
    service: {name: 'web', type: 'esxi'},
    config: {esxi_hosts: [{name: 'esx1', address, password_file: passwordFile, fingerprint}]},
    initFlags: ['--host', `esxi:${address}`, '--esxi-fingerprint', fingerprint, '--esxi-password-file', passwordFile],
    host: 'esx1',
    guests: () => host.names,
    isRunning: (guest) => host.vm(guest).isRunning,
    snapshots: (guest) => host.snapshotNames(host.vm(guest)),
    write: (guest, text) => host.vm(guest).write(text),
    read: (guest) => host.vm(guest).read(),
    remove: () => proxy.stop(),
  }
})
