import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'

describe('--vmid with a range', () => {
  const homelab = useHomelab({shared: true})

  beforeEach(() => homelab.run('backup run 101 --storage nas'))
  afterEach(() => homelab.cluster.simulator.reset())

  for (const line of [
    'vm create app --empty --if-not-exists',
    'vm create app ubuntu-22.04 --if-not-exists',
    'lxc create app debian-12 --if-not-exists',
    'vm clone scratch app --if-not-exists',
    'backup restore 101 --as app --if-not-exists',
  ]) {
    it(`${line} takes the first free VMID of a range, and keeps it on a second run`, async () => {
      await homelab.run('vm create first --empty --vmid 2000')
      expect(await homelab.json(`${line} --vmid 2000-2999`)).to.include({vmid: 2001})
      expect(await homelab.json(`${line} --vmid 2000-2999`)).to.include({vmid: 2001})
    })
  }

  it('creates nothing outside a VMID range that is too small', async () => {
    const {output} = await homelab.run('vm create app --empty --count 3 --vmid 2000-2001', {exitCode: 8})
    expect(output).to.contain('no free VMID from 2000 to 2001')
    await homelab.run('vm clone scratch app --vmid 100-101', {exitCode: 8})
    await homelab.run('backup restore 101 --as app --vmid 100-101', {exitCode: 8})
  })

  it('refuses a reversed VMID range, and a restore into a range without a name', async () => {
    await homelab.run('vm create app --empty --vmid 2999-2000', {exitCode: 2})
    const {output} = await homelab.run('backup restore 101 --vmid 2000-2999', {exitCode: 2})
    expect(output).to.contain('needs a name')
  })
})
