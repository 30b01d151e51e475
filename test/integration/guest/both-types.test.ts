import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'

describe('the guest commands', () => {
  const homelab = useHomelab()

  const addresses = async () => {
    const {json, stderr} = await homelab.run('guest list --json')
    expect(stderr).to.equal('')
    return Object.fromEntries(json<{name: string; address?: string}[]>().map(({address, name}) => [name, address]))
  }

  const isAgentRequest = ({path}: {path: string}) => path.includes('/agent/')

  it('the list has both types with their addresses, and templates only on request', async () => {
    expect(await addresses())
      .to.include({db: '10.0.0.101', dns: '192.0.2.2'})
      .and.not.have.property('ubuntu-22.04')
    expect((await homelab.run('guest list -l template=true -o name')).stdout).to.contain('ubuntu-22.04')
  })

  it('the list asks no guest for -o name', async () => {
    expect((await homelab.run('guest list -o name')).stdout).to.contain('db\n')
    expect(homelab.cluster.requests).to.have.length(1)
  })

  it('the list leaves out an address that the login may not read', async () => {
    const answer = {status: 403, reason: 'Permission check failed (/vms/100, VM.GuestAgent.Audit)', body: ''}
    homelab.cluster.intercept = (request) => (isAgentRequest(request) ? {answer} : undefined)
    expect(await addresses()).to.include({db: undefined, dns: '192.0.2.2'})
  })

  it('a start names an address that is known without waiting', async () => {
    await homelab.run('guest stop dns')
    await homelab.run('lxc nic set dns net0 --ip 192.0.2.53/24')
    expect((await homelab.run('guest start dns')).stdout).to.equal(
      'dns (container 200) on pve1 started, address 192.0.2.53\n',
    )
    expect(homelab.cluster.requests.filter(({path}) => path.endsWith('/interfaces'))).to.deep.equal([])
  })

  it('auth role knows their privileges', async () => {
    expect((await homelab.run('auth role "guest list" "guest stop"')).stdout)
      .to.contain('VM.GuestAgent.Audit')
      .and.contain('VM.PowerMgmt')
  })
})
