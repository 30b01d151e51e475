import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'
import {RELEASES} from '../../helpers/proxmox/releases.js'

for (const pveVersion of RELEASES) {
  for (const [noun, name] of [
    ['vm', 'scratch'],
    ['lxc', 'playground'],
  ] as const) {
    describe(`${noun} tag, Proxmox VE ${pveVersion}`, () => {
      const homelab = useHomelab({cluster: {pveVersion}})

      beforeEach(async () => {
        await homelab.json(`${noun} tag set ${name} b,a`)
      })

      const tags = async () => (await homelab.json(`${noun} tag list ${name}`)).map(({tag}: {tag: string}) => tag)
      const writes = () => homelab.cluster.requests.filter(({method}) => method !== 'GET').length

      it('adds, removes and replaces tags, and is idempotent', async () => {
        const added = await homelab.json(`${noun} tag add ${name} c b`)
        expect(added.changes).to.deep.equal([{key: 'tags', before: 'a;b', after: 'a;b;c'}])
        const sent = writes()
        for (const words of [`add ${name} c a`, `remove ${name} never`, `set ${name} c,b,a`]) {
          expect(await homelab.json(`${noun} tag ${words}`), words).to.deep.include({changed: false, changes: []})
        }

        expect(writes()).to.equal(sent)
        await homelab.json(`${noun} tag remove ${name} a b`)
        expect(await tags()).to.deep.equal(['c'])
        await homelab.json(`${noun} tag set ${name} --none`)
        expect(await tags()).to.deep.equal([])
      })

      it('accepts that the server may lowercase a tag', async () => {
        expect(await homelab.json(`${noun} tag add ${name} A`)).to.include({changed: false})
        expect(await tags()).to.deep.equal(['a', 'b'])
      })

      it('with a selector, every argument is a tag', async () => {
        const result = await homelab.json(`${noun} tag add -l status=running x,y z`)
        expect(result.summary.failed).to.equal(0)
        expect(result.results.length).to.be.greaterThan(1)
        const uses = await homelab.json(`${noun} tag list`)
        expect(uses.find(({tag}: {tag: string}) => tag === 'z').guests).to.deep.equal(
          result.results.map(({target}: {target: string}) => target),
        )
      })

      it('renames a tag only on the guests that have it', async () => {
        await homelab.json(`${noun} tag add -l status=running a`)
        if (noun === 'vm') await homelab.json(`${noun} tag add 9000 a`)

        const before = (await homelab.json(`${noun} tag list`)).find(({tag}: {tag: string}) => tag === 'a')
        const result = await homelab.json(`${noun} tag rename a b`)
        expect(result.summary).to.deep.equal({ok: before.count, failed: 0})
        expect((await homelab.json(`${noun} tag list`)).some(({tag}: {tag: string}) => tag === 'a')).to.equal(false)
        expect(await tags()).to.deep.equal(['b'])
        const none = await homelab.run(`${noun} tag rename a b`, {exitCode: 5})
        expect(none.stderr).to.contain('matches tag=a')
      })

      it('plans without changing anything', async () => {
        const sent = writes()
        const result = await homelab.json(`${noun} tag add ${name} c --dry-run`)
        expect(result).to.include({dryRun: true, name})
        expect(result.changes).to.deep.equal([{key: 'tags', before: 'a;b', after: 'a;b;c'}])
        expect(writes()).to.equal(sent)
      })

      it('a tag change is retried after a concurrent change, and loses neither', async () => {
        const guest = [...homelab.cluster.simulator.world.store.of('guests').values()].find(
          ({config}) => (config['name'] ?? config['hostname']) === name,
        )!
        let rivals = 0
        homelab.cluster.intercept = ({method}) => {
          if (method !== 'PUT' || rivals++ >= 2) return undefined

          const guests = homelab.cluster.simulator.world.store.of('guests')
          const now = guests.get(guest.vmid)!
          guests.update(guest.vmid, {config: {...now.config, tags: `${now.config['tags']};rival${rivals}`}})
          return undefined
        }

        await homelab.json(`${noun} tag add ${name} mine`)
        expect(rivals).to.equal(3)
        expect(await tags()).to.have.members(['a', 'b', 'mine', 'rival1', 'rival2'])
      })

      for (const words of [
        `add ${name}`,
        `add ${name} not!`,
        `set ${name}`,
        `set ${name} a --none`,
        'rename a',
        'rename a b c',
        'add',
      ]) {
        it(`refuses: ${words}`, async () => {
          const sent = writes()
          const result = await homelab.json(`${noun} tag ${words}`, {exitCode: 2})
          expect(result.error.code).to.equal('usage')
          expect(writes()).to.equal(sent)
        })
      }
    })
  }
}
