import {expect} from 'chai'
import {useLab} from '../../helpers/resources/lab.js'

describe('a template in an export', () => {
  const {apply, describeAs, folder, guest, homelab, refusal} = useLab({fixture: 'empty'})

  /** Exports the VMs, and returns to an empty server. */
  async function loseServer(): Promise<void> {
    await folder().export('vm')
    await homelab.cluster.simulator.reset('empty')
  }

  it('a template is built again with its hardware, and its notes describe the new build', async () => {
    await homelab.run('template build ubuntu-24.04 --name base --firmware uefi --disk-size 20 --user ops --vlan 4')
    await homelab.run('vm config set base cores=3')
    const {description, meta: _meta, vmgenid: _id, ...settings} = guest('base')!.config
    await loseServer()

    await apply()
    expect(guest('base')?.config).to.deep.include(settings)
    expect(guest('base')?.config['description']).not.to.contain(/built=\S+/.exec(String(description))?.[0])
    expect((await homelab.run('image list -o name')).stdout).to.equal('')
    await homelab.run('diff -f cluster')
    await homelab.run('vm create web base --start --wait-for agent')

    await homelab.run('destroy -f cluster --allow-no-backup --yes')
    expect([guest('base'), guest('web')?.vmid]).to.deep.equal([undefined, 101])
  })

  it('a template that its notes cannot rebuild is refused with its restore, also with --empty-disks', async () => {
    await homelab.run('template build debian-13 --name plain --vmid 9000')
    await homelab.run('template build debian-13 --name custom --user-data -', {stdin: '#!/bin/sh\ntrue\n'})
    await homelab.run('backup run custom --storage local')
    await folder().export('vm', 'custom')
    await homelab.run('vm delete custom --yes')
    expect(await refusal(8, 'apply -f cluster --yes --empty-disks')).to.match(
      /built with user data[^]*backup restore local:backup\/vzdump-qemu-100\S+ --vmid 100/,
    )

    const description = String(guest('plain')?.config['description'])
    await homelab.cluster.simulator.reset('empty')
    const disk = {storage: 'data', size: 10}
    const base = {
      kind: 'vm',
      name: 'base',
      vmid: 9000,
      isTemplate: true,
      description,
      boot: ['scsi0'],
      disks: {scsi0: disk},
    }
    const refused = [
      [{...base, description: 'by hand'}, 'its notes name no image'],
      [{...base, vmid: 9001}, 'a copy of VM 9000'],
      [{...base, disks: {scsi0: disk, scsi1: disk}}, 'more disks'],
      [{...base, description: description.replace('image=debian-13', 'image=mine')}, 'image "mine" not found'],
      [{kind: 'lxc', name: 'base', isTemplate: true, rootfs: disk}, 'its notes name no image'],
    ] as const
    for (const [document, reason] of refused) {
      describeAs(document)
      expect(await refusal(8, 'apply -f cluster/a.yaml --yes --empty-disks'))
        .to.contain(reason)
        .and.contain('backup restore BACKUP')
    }
  })

  it('a guest that was changed and then converted is refused, and not made again from its own source', async () => {
    await homelab.run('template build debian-13')
    await homelab.run('vm create golden debian-13')
    await homelab.run('lxc create base debian-12')
    await homelab.run('vm template golden --yes')
    await homelab.run('lxc template base --yes')
    await folder().export()
    await homelab.run('vm delete golden --yes')
    await homelab.run('lxc delete base --yes')
    expect(await refusal(8))
      .to.contain('it is a copy of VM 100')
      .and.contain('its notes name no image')
  })

  it('the VM of a killed build is never converted to the template', async () => {
    await homelab.run('template build debian-13')
    await loseServer()
    let isGone = false
    homelab.cluster.intercept = ({method, path}) => {
      isGone ||= path.endsWith('/start')
      return isGone && method !== 'GET' ? {answer: {status: 400, reason: 'the client is gone', body: ''}} : undefined
    }

    await apply('', 12)
    homelab.cluster.intercept = undefined
    expect(await refusal(6))
      .to.contain('its build has not finished')
      .and.contain('vm delete 100 --force')

    await homelab.run('vm delete 100 --force --yes')
    await apply()
  })
})
