import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'

describe('nic list, vm ip and vm agent for several guests', () => {
  const homelab = useHomelab({cluster: {fixture: 'demo-backups', pveVersion: '9.3'}})

  it('rows name their guest, even if a selector matches only one', async () => {
    const [nic] = await homelab.json('lxc nic list dns')
    expect(nic).not.to.have.property('vmid')
    expect(await homelab.json('lxc nic list -l name=dns')).to.deep.equal([{vmid: 200, guest: 'dns', ...nic}])
    expect((await homelab.run('vm nic list db git')).stdout).to.match(
      /^VMID +GUEST +KEY.*\n +100 +db +net0.*\n +101 +git /,
    )
  })

  it('vm ip and the agent queries give rows for each guest', async () => {
    const queries = ['hostname', 'info', 'osinfo', 'ping', 'time', 'timezone', 'vcpus', 'fsfreeze status']
    for (const command of ['ip', ...queries.map((query) => `agent ${query}`)]) {
      expect((await homelab.run(`vm ${command} db git`)).stdout, command).to.match(
        /^VMID +GUEST .*100 +db .*101 +git /s,
      )
    }
  })

  it('vm ip --all means all addresses after a name, and otherwise all VMs', async () => {
    expect((await homelab.run('vm ip db --all --link-local --jq "map([.name,.family])"')).json()).to.deep.equal([
      ['db', 4],
      ['db', 6],
    ])
    expect((await homelab.run('vm ip --all --jq "map(.guest)"')).json()).to.include.members(['db', 'git'])
  })

  it('a field after --json is not taken for a second guest', async () => {
    expect((await homelab.run('vm agent fsfreeze status db --json frozen')).json()).to.deep.equal({frozen: false})
  })

  it('vm list --columns ip points to --ips', async () => {
    expect((await homelab.run('vm list --columns name,ip', {exitCode: 2})).stderr).to.include('Add --ips')
    expect((await homelab.run('vm list --columns name,ip --ips')).stdout).to.match(/^db +\d+\./m)
  })

  it('fsinfo skips a stopped VM in a selection, and reports it if it is named', async () => {
    await homelab.run('vm stop git --yes')
    const selected = await homelab.run('vm agent fsinfo -l vmid=100-101')
    expect(selected).to.include({stderr: 'skipped, not running: git\n'})
    const named = await homelab.run('vm agent fsinfo db git --json', {exitCode: 9})
    expect(named.stderr).to.include('git')
    expect(named.json()[0]).to.include({guest: 'db', mountpoint: '/'})
  })
})
