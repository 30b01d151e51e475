import {expect} from 'chai'
import {EXIT_CODES} from '../../../src/domain/failure.js'
import {planClone} from '../../../src/services/create/clone.js'
import {useHomelab} from '../../helpers/fixture.js'
import {pveFor} from '../../helpers/proxmox/cluster.js'
import {RELEASES} from '../../helpers/proxmox/releases.js'
import {expectErr} from '../../helpers/result.js'

for (const pveVersion of RELEASES) {
  describe(`cloning guests (${pveVersion})`, () => {
    const homelab = useHomelab({cluster: {pveVersion}})
    const sent = () => homelab.cluster.requests.filter(({method}) => method !== 'GET')
    const refused = async (code: keyof typeof EXIT_CODES, line: string) => {
      const result = await homelab.json(line, {exitCode: EXIT_CODES[code]})
      expect(result.error?.code, JSON.stringify(result)).to.equal(code)
      expect(result.error.hint).to.be.a('string')
      expect(sent()).to.deep.equal([])
      return result
    }

    for (const [noun, source, node] of [
      ['vm', 'db', 'pve1'],
      ['lxc', 'playground', 'pve3'],
    ] as const) {
      it(`${noun}: clones a guest that is not a template`, async () => {
        const result = await homelab.json(`${noun} clone ${source} copy --description 'for tests'`)
        expect(result).to.deep.include({name: 'copy', node, status: 'stopped', linked: false})
        expect(result.source).to.include({kind: 'guest', name: source, node})
        expect(result.task).to.include({outcome: 'ok'})
        const shown = await homelab.json(`${noun} show ${result.vmid}`)
        expect(shown.name).to.equal('copy')
        expect(shown.config.description.trim()).to.equal('for tests')
      })

      it(`${noun}: creates linked clones only from templates`, async () => {
        const {error} = await refused('refused', `${noun} clone ${source} copy --linked`)
        expect(error.hint).to.contain(`homelab proxmox ${noun} template`)
        await homelab.json(`${noun} stop ${source}`)
        await homelab.json(`${noun} template ${source} --yes`)
        const result = await homelab.json(`${noun} clone ${source} thin --linked`)
        expect(result, JSON.stringify(result)).to.deep.include({name: 'thin', linked: true})
        expect(result.source.kind).to.equal('template')
      })
    }

    it('clones from a snapshot, also of a running container', async () => {
      const {error} = await refused('conflict', 'lxc clone proxy copy')
      expect(error.hint).to.contain('--snapshot')
      const missing = await refused('not-found', 'lxc clone dns copy --snapshot before')
      expect(missing.error.message).to.contain('has no snapshot "before"')
      await homelab.json('api post /nodes/pve1/lxc/200/snapshot -d snapname=before --wait')
      const result = await homelab.json('lxc clone dns copy --snapshot before')
      expect(result.source.snapshot).to.equal('before')
    })

    it('clones to another node from shared storage, and refuses what the server would refuse', async () => {
      const away = await homelab.json('vm clone git copy --node pve1')
      expect(away, JSON.stringify(away)).to.deep.include({node: 'pve1'})
      await homelab.json('lxc stop dns')
      const moved = await homelab.json('lxc clone dns moved --node pve2 --storage nas')
      expect(moved, JSON.stringify(moved)).to.deep.include({node: 'pve2'})
      homelab.cluster.requests.length = 0
      const local = await refused('refused', 'vm clone db next --node pve2 --storage nas')
      expect(local.error.exitCode).to.equal(8)
      expect(local.error.message).to.contain('local-lvm, local to pve1')
      await refused('refused', 'lxc clone dns next --node pve2')
      await refused('refused', 'vm clone git next --node pve3')
      await refused('refused', 'vm clone git next --node pve1 --storage local-lvm')
      await refused('refused', 'vm clone db next --storage local')
      const typo = await refused('not-found', 'vm clone git next --node pve7')
      expect(typo.error.hint).to.contain('pve1')
      await refused('vmid-conflict', 'vm clone git next --vmid 200')
      await refused('usage', "vm clone git 'a copy'")
      await refused('not-found', 'vm clone gti next')
    })

    it('chooses the best node for a clone, with the same constraints as for new guests', async () => {
      const auto = await homelab.json('vm clone git copy --node auto --dry-run')
      expect(auto.node).to.be.oneOf(['pve1', 'pve2'])
      expect(auto.placement.node).to.equal(auto.node)
      expect(auto.placement.rejected.map(({node}: {node: string}) => node)).to.deep.equal(['pve3'])
      const stays = await homelab.json('vm clone git copy --dry-run')
      expect(stays.placement).to.deep.equal({node: 'pve2', reason: 'node of the source', rejected: []})
      const local = await homelab.json('vm clone db copy --node auto --dry-run')
      expect(local.node).to.equal('pve1')
      const full = await refused('no-capacity', 'vm clone git copy --memory-ceiling 10')
      expect(full.error.message).to.contain('of memory left below 10%')
    })

    it('waits for another clone of the same container', async () => {
      await homelab.json('lxc stop proxy')
      // All three are sent before the first one begins.
      let arrived = 0
      let begin = () => {}
      const together = new Promise<void>((resolve) => {
        begin = resolve
      })
      homelab.cluster.intercept = ({path}) => {
        if (!path.endsWith('/201/clone')) return undefined
        if (++arrived === 3) begin()
        return {holdRequest: () => together}
      }

      const clones = await Promise.all(['one', 'two', 'three'].map((name) => servicesClone(name)))
      expect(clones.map((clone) => clone.isOk() || expectErr(clone))).to.deep.equal([true, true, true])
      const names = await homelab.json("lxc list -l 'name~^(one|two|three)$'")
      expect(names).to.have.length(3)
      // At least one client was refused and retried.
      expect(sent().filter(({path}) => path.endsWith('/201/clone')).length).to.be.above(3)
    })

    it('names the containers that stay locked if the clone task does not start', async () => {
      await homelab.json('lxc stop proxy')
      await homelab.cluster.simulator.faults.add({kind: 'worker-fail', type: 'vzclone'})
      const result = await homelab.json('lxc clone proxy copy --vmid 300', {exitCode: 7})
      expect(result.error.hint).to.equal(
        'proxy (container 201) and the new container 300 are still locked. On node pve2: pct unlock 201 && pct unlock 300. Then delete the new container: homelab proxmox lxc delete 300',
      )
    })

    const servicesClone = async (name: string) => {
      return planClone(pveFor(homelab.cluster), {type: 'lxc', source: 'proxy', name, linked: false}).andThen((plan) =>
        plan.apply({deadline: Date.now() + 15_000, pollIntervalMs: 20}),
      )
    }

    it('finds the clone task if the response is lost', async () => {
      await homelab.json('lxc stop dns')
      for (const [noun, source] of [
        ['vm', 'scratch'],
        ['lxc', 'dns'],
      ] as const) {
        let lost = 0
        homelab.cluster.intercept = ({method, path}) =>
          method === 'POST' && path.endsWith('/clone') && lost++ === 0 ? {drop: 'after'} : undefined
        homelab.cluster.requests.length = 0
        await homelab.json(`${noun} clone ${source} ${source}-copy`)
        expect(sent().filter(({path}) => path.endsWith('/clone'))).to.have.length(1)
      }
    })

    it('clone supports a dry run, native commands and --no-wait', async () => {
      const plan = await homelab.json('vm clone git copy --node pve1 --dry-run')
      expect(plan).to.deep.include({dryRun: true, vmid: 104, node: 'pve1', linked: false})
      const native = await homelab.run('lxc clone playground copy --print-native --vmid 300')
      expect(native.stdout).to.equal('# on pve3\npct clone 202 300 --hostname copy --full 1\n')
      expect(sent()).to.deep.equal([])
      const begun = await homelab.run('vm clone git copy --no-wait')
      expect(begun.stdout).to.match(/^UPID:pve2:[^\n]*:qmclone:101:/)
    })
  })
}
