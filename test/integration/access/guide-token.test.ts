import fs from 'node:fs'
import {expect} from 'chai'
import type {AuditReport} from '../../../src/domain/audit/report.js'
import {useHomelab} from '../../helpers/fixture.js'
import {KEY} from '../../helpers/guests/creation-cases.js'

const GUIDE = new URL('../../../docs/getting-started/connect-your-cluster.md', import.meta.url)

describe('the limited token of "Connect your cluster"', () => {
  const homelab = useHomelab({loggedIn: false})

  it('runs the six main commands, a pool selector and the audit', async () => {
    const {fingerprint, url} = homelab.cluster.simulator
    const guide = fs.readFileSync(GUIDE, 'utf8').replaceAll('\\\n', '')
    const [, flags] = /^homelab auth login \S+ (.* --role .*)$/m.exec(guide)!
    await homelab.run(`auth login ${url} ${flags} --fingerprint ${fingerprint} --secret-stdin`, {
      stdin: 'demo-root-password\n',
    })
    await homelab.run('user create ann@pve', {exitCode: 4})
    homelab.folder.write('home/.ssh/id_ed25519.pub', KEY)

    await homelab.run('cluster status')
    await homelab.run('vm create web ubuntu-22.04')
    await homelab.run('lxc create cache debian-12')
    await homelab.run('snapshot create web before')
    await homelab.run('backup run cache --storage nas')
    const {upid} = await homelab.json('vm start scratch --no-wait')
    await homelab.run(`task wait ${upid}`)

    const members: {name: string}[] = await homelab.json('vm list -l pool=lab')
    expect(members.map(({name}) => name)).to.deep.equal(['scratch'])

    await homelab.cluster.run('job create --id labjob --pool lab --storage nas --schedule 03:00'.split(' '))
    const report: AuditReport = await homelab.json('backup audit', {exitCode: 10})
    expect(report.skipped).to.deep.equal([])
    expect(report.guests.find(({name}) => name === 'scratch')?.jobs).to.deep.equal(['labjob'])
  })
})
