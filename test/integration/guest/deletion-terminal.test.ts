import {expect} from 'chai'
import {useTerminal} from '../../helpers/terminal/terminal.js'

describe('deleting at a terminal', () => {
  const {cluster, open} = useTerminal()
  const deletions = () => cluster().requests.filter(({method}) => method === 'DELETE').length

  it('deleting one guest requires typing its name', async () => {
    const wrong = open('proxmox vm delete scratch')
    await wrong.sees('scsi0: nas:103/vm-103-disk-0.qcow2, 8 GiB')
    await wrong.sees('Type scratch to confirm:')
    wrong.type('y\r')
    await wrong.sees('EXIT=8')
    expect(wrong.output).to.contain('cancelled')
    expect(deletions()).to.equal(0)
    await wrong.end()

    const right = open('proxmox vm delete scratch')
    await right.sees('Type scratch to confirm:')
    right.type('scratch\r')
    await right.sees('EXIT=0')
    expect(deletions()).to.equal(1)
  })

  it('deleting several guests requires typing their number', async () => {
    const both = open('proxmox lxc delete dns proxy --force')
    await both.sees('Type 2 to confirm:')
    both.type('2\r')
    await both.sees('EXIT=0')
    expect(deletions()).to.equal(3)
  })
})
