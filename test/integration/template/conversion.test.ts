import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'
import {RELEASES} from '../../helpers/proxmox/releases.js'

for (const pveVersion of RELEASES) {
  describe(`converting guests to templates (${pveVersion})`, () => {
    const homelab = useHomelab({cluster: {pveVersion}})

    const posts = () => homelab.cluster.requests.filter(({method}) => method === 'POST')

    for (const [noun, stopped, running, task] of [
      ['vm', 'scratch', 'git', 'qmtemplate'],
      ['lxc', 'playground', 'proxy', 'vztemplate'],
    ] as const) {
      it(`${noun}: converts a guest, verifies the result, and is idempotent`, async () => {
        await homelab.json(`${noun} template ${stopped}`, {exitCode: 2})
        expect(posts()).to.deep.equal([])
        const result = await homelab.json(`${noun} template ${stopped} --yes`)
        expect(result).to.include({name: stopped, status: 'template', changed: true})
        expect(result.task.upid).to.contain(`:${task}:`)
        expect(result.task.outcome).to.equal('ok')
        expect((await homelab.json('template list')).map(({name}: {name: string}) => name)).to.include(stopped)
        const again = await homelab.json(`${noun} template ${stopped}`)
        expect(again).to.include({status: 'template', changed: false})
        expect(posts()).to.have.length(1)
      })

      it(`${noun}: refuses a running, locked or snapshotted guest before any request`, async () => {
        const result = await homelab.json(`${noun} template ${running} --yes`, {exitCode: 6})
        expect(result.error.hint).to.contain(`homelab proxmox ${noun} shutdown`)
        const guests = homelab.cluster.simulator.world.store.of('guests')
        const guest = [...guests.values()].find(({config}) => [config.name, config.hostname].includes(stopped))!
        guests.update(guest.vmid, {config: {...guest.config, lock: 'backup'}})
        expect((await homelab.json(`${noun} template ${stopped} --yes`, {exitCode: 6})).error.code).to.equal('locked')
        guests.update(guest.vmid, {config: guest.config})
        const kind = noun === 'vm' ? 'qemu' : 'lxc'
        await homelab.json(`api post /nodes/${guest.node}/${kind}/${guest.vmid}/snapshot -d snapname=before --wait`)
        homelab.cluster.requests.length = 0
        const kept = await homelab.json(`${noun} template ${stopped} --yes`, {exitCode: 6})
        expect(kept.error.message).to.contain('before')
        expect(posts()).to.deep.equal([])
      })
    }

    it('converts several guests, and reports each result', async () => {
      const result = await homelab.json('vm template scratch git ubuntu-22.04 --yes', {exitCode: 9})
      expect(result.results[0]).to.include({target: 'scratch', ok: true, changed: true})
      expect(result.results[1].error.code).to.equal('conflict')
      expect(result.results[2]).to.include({target: 'ubuntu-22.04', ok: true, changed: false})
    })
  })
}
