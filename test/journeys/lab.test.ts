import {expect} from 'chai'
import {useHomelab} from '../helpers/fixture.js'
import {ResourceFolder} from '../helpers/resources/resources.js'

const LAB = `kind: pool
name: lab
---
kind: vm
name: k8s
count: 3
template: debian-13
pool: lab
cloudInit: {ip: 192.0.2.50/24, gateway: 192.0.2.1}
userData: k3s.yaml
---
kind: lxc
name: registry
template: debian-12
pool: lab
userData: registry.sh
`

describe('a lab from one folder', function () {
  this.timeout(300_000)
  let folder: ResourceFolder
  const homelab = useHomelab({cluster: {fixture: 'empty'}, defaults: () => folder.runOptions()})
  beforeEach(() => void (folder = new ResourceFolder(homelab.cluster)))
  afterEach(() => folder.remove())

  const names = async () =>
    [...(await homelab.json('vm list')), ...(await homelab.json('lxc list'))].map(({name}) => name)

  it('a lab is built, exported and destroyed, and its export rebuilds it on another empty server', async () => {
    folder
      .write('lab.yaml', LAB)
      .write('k3s.yaml', '#cloud-config\nwrite_files:\n  - {path: /etc/k3s-token, content: join-secret}\n')
      .write('registry.sh', '#!/bin/sh\necho ready > /etc/registry\n')
    await homelab.run('apply -f cluster --yes')
    expect((await homelab.run('vm exec k8s-3 -- cat /etc/k3s-token')).stdout).to.equal('join-secret')
    expect((await homelab.run('lxc exec registry -- cat /etc/registry')).stdout).to.equal('ready\n')
    await homelab.run('diff -f cluster')

    await homelab.run('export --to export')
    expect(folder.read('../export/vms/k8s-3.yaml'))
      .to.contain('192.0.2.52/24')
      .and.not.to.match(/userData|join-secret/)

    await homelab.run('destroy -f cluster --allow-no-backup --yes')
    expect(await names()).to.deep.equal(['debian-13'])

    await homelab.cluster.simulator.reset('empty')
    await homelab.run('apply -f export --yes')
    await homelab.run('diff -f export')
    expect(await names()).to.have.members(['k8s-1', 'k8s-2', 'k8s-3', 'debian-13', 'registry'])
    await homelab.run('vm start k8s-3 --wait-for agent')
    expect((await homelab.run('vm exec k8s-3 -- hostname')).stdout).to.equal('k8s-3\n')
  })
})
