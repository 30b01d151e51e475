import {expect} from 'chai'
import {startCluster} from '../../helpers/proxmox/cluster.js'

describe('proxmox node no-subscription', () => {
  for (const [release, ceph] of [
    ['8.4', 'ceph-quincy'],
    ['9.3', 'ceph-squid'],
  ] as const) {
    it(`switches Proxmox VE ${release} and its Ceph release once, and clears the finding of doctor`, async () => {
      const cluster = await startCluster({pveVersion: release})
      const run = async (line: string) => (await cluster.run(line.split(' '))).stdout
      try {
        expect(await run('doctor --json')).to.contain('homelab proxmox node no-subscription pve1 pve2 pve3')
        await run('proxmox node no-subscription')
        const listed = JSON.parse(await run('proxmox api get /nodes/pve2/apt/repositories --json'))
        const standard: {handle: string; status: number | null}[] = listed['standard-repos']
        const enabled = standard.filter(({status}) => status === 1).map(({handle}) => handle)
        expect(enabled).to.deep.equal(['no-subscription', `${ceph}-no-subscription`])
        expect(await run('doctor --json')).not.to.contain('package repository needs a subscription')

        cluster.requests.length = 0
        await run('proxmox node no-subscription')
        expect(cluster.requests.filter(({method}) => method !== 'GET')).to.deep.equal([])
      } finally {
        await cluster.stop()
      }
    })
  }
})
