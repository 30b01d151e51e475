import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'

describe('proxmox node no-subscription', () => {
  const homelab = useHomelab({cluster: 'manual'})

  for (const [release, ceph] of [
    ['8.4', 'ceph-quincy'],
    ['9.3', 'ceph-squid'],
  ] as const) {
    it(`switches Proxmox VE ${release} and its Ceph release once, and clears the finding of doctor`, async () => {
      await homelab.startCluster({pveVersion: release})
      expect((await homelab.run('doctor --json', {exitCode: 10})).stdout).to.contain(
        'homelab proxmox node no-subscription pve1 pve2 pve3',
      )
      await homelab.run('node no-subscription')
      const listed = await homelab.json('api get /nodes/pve2/apt/repositories')
      const standard: {handle: string; status: number | null}[] = listed['standard-repos']
      const enabled = standard.filter(({status}) => status === 1).map(({handle}) => handle)
      expect(enabled).to.deep.equal(['no-subscription', `${ceph}-no-subscription`])
      expect((await homelab.run('doctor --json', {exitCode: 10})).stdout).not.to.contain(
        'package repository needs a subscription',
      )

      homelab.cluster.requests.length = 0
      await homelab.run('node no-subscription')
      expect(homelab.cluster.requests.filter(({method}) => method !== 'GET')).to.deep.equal([])
    })
  }
})
