import {expect} from 'chai'
import {useLab} from '../../helpers/resources/lab.js'
import {writesDuring} from '../../helpers/resources/resources.js'

const VM = {kind: 'vm', name: 'web', template: 'ubuntu-22.04', storage: 'nas', start: true}
const CONTAINER = {kind: 'lxc', name: 'app', template: 'alpine-3.20', node: 'pve1', storage: 'local-lvm', start: true}

describe('apply with several new guests', () => {
  const {apply, describeAs, folder, guest, homelab, refusal} = useLab()

  it('VMs and containers are created at the same time, with one download and no contested VMID', async () => {
    describeAs({...VM, count: 2}, {...CONTAINER, count: 2})
    // No guest can start until all four want to.
    const allWaiting = Promise.withResolvers<void>()
    let waiting = 0
    homelab.cluster.intercept = ({path}) => {
      if (!path.endsWith('/start')) return undefined
      if (++waiting === 4) allWaiting.resolve()
      return {holdRequest: () => allWaiting.promise}
    }

    const writes = await writesDuring(homelab.cluster, apply)
    expect(writes.filter((write) => /\/(?:clone|lxc)$/.test(write))).to.have.length(4)
    expect(writes.filter((write) => /aplinfo|download-url/.test(write))).to.have.length(1)
    expect(['web-1', 'web-2', 'app-1', 'app-2'].map((name) => guest(name)?.vmid)).to.deep.equal([104, 105, 106, 107])
  })

  it('the guests of a count get the same nodes as with vm create --count', async () => {
    const nodes = () => [1, 2, 3].map((index) => guest(`web-${index}`)?.node)
    await homelab.run('vm create web ubuntu-22.04 --storage nas --count 3')
    const expected = nodes()
    expect(new Set(expected).size).to.be.above(1)

    await homelab.cluster.simulator.reset('demo')
    describeAs({...VM, count: 3})
    await apply()
    expect(nodes()).to.deep.equal(expected)
  })

  it('two new guests cannot get the same address or name', async () => {
    describeAs({...VM, cloudInit: {ip: '192.0.2.77/24'}}, {...CONTAINER, ip: '192.0.2.77/24'})
    expect(await refusal(6)).to.contain('would have the address 192.0.2.77')
    describeAs(VM, {...CONTAINER, name: 'web'})
    expect(await refusal(6)).to.contain('would have the name web')
  })

  it('after a failure, all failed guests are named, no others begin, and another run continues', async () => {
    describeAs({...VM, count: 3, node: 'pve1'}, {kind: 'backup-job', name: 'lab', all: true, schedule: '02:00'})
    homelab.cluster.intercept = ({path}) =>
      path.endsWith('/start') ? {answer: {status: 500, reason: 'no', body: ''}} : undefined
    const {stderr} = await homelab.run('apply -f cluster --yes --parallel 2', {exitCode: 'any'})
    expect(stderr).to.contain('error: vm web-1').and.contain('warning: vm web-2')
    expect(guest('web-3')).to.equal(undefined)

    homelab.cluster.intercept = undefined
    expect((await apply()).stdout).to.contain('ok: 2 created, 2 changed')
  })

  it('a lost reply or a second job creates no guest twice', async () => {
    describeAs({...VM, count: 3}).write('../other/a.yaml', JSON.stringify({...VM, name: 'job', count: 3}))
    let clones = 0
    homelab.cluster.intercept = ({path}) => (path.endsWith('/clone') && ++clones === 2 ? {drop: 'after'} : undefined)
    await Promise.all([apply(), homelab.run('apply -f other --yes')])
    expect((await folder().diff()).exitCode).to.equal(0)
    const names = (await homelab.run('vm list -o name')).stdout.match(/^(?:web|job).*/gm)
    expect(names).to.have.members(['web-1', 'web-2', 'web-3', 'job-1', 'job-2', 'job-3'])
  })
})
