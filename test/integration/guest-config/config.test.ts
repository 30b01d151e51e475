import {expect} from 'chai'
import {runProcess} from '../../helpers/cli/run-process.js'
import {useHomelab} from '../../helpers/fixture.js'
import {RELEASES, SCHEMA_RELEASE} from '../../helpers/proxmox/releases.js'

for (const pveVersion of RELEASES) {
  describe(`config, Proxmox VE ${pveVersion}`, () => {
    const homelab = useHomelab({cluster: {pveVersion}})

    const guestCalled = (name: string) => {
      const guests = [...homelab.cluster.simulator.world.store.of('guests').values()]
      return guests.find(({config}) => (config['name'] ?? config['hostname']) === name)!
    }

    const writes = () => homelab.cluster.requests.filter(({method}) => method !== 'GET')

    describe('show', () => {
      it('shows booleans, numbers and strings with their types, for VMs and containers', async () => {
        const vm = await homelab.json('vm config show db')
        expect(vm).to.include({name: 'db', type: 'qemu'})
        expect(vm.config).to.include({onboot: true, agent: '1'})
        expect(vm.config.memory).to.be.a('number')
        expect(vm.digest).to.match(/^[\da-f]{40}$/)
        expect(vm.config).not.to.have.property('digest')
        const container = await homelab.json('lxc config show dns')
        expect(container.config).to.include({hostname: 'dns', unprivileged: true})
        expect(await homelab.json('ct config show dns')).to.deep.equal(container)
      })

      it("the guest's details include its typed configuration, without secrets", async () => {
        const guests = homelab.cluster.simulator.world.store.of('guests')
        const {vmid, config} = guestCalled('db')
        guests.update(vmid, {config: {...config, cipassword: '$5$abc$def'}})
        const {config: read, digest} = await homelab.json('vm config show db')
        const shown = await homelab.json('vm show db')
        expect(shown.config).to.deep.equal(read)
        expect(shown.config).to.include({onboot: true, cipassword: '**********'})
        expect(shown.digest).to.equal(digest)
        expect((await homelab.run('vm show db')).stdout).to.match(/^Start at boot +yes$/m)
      })

      it('config show prints a table of keys and values', async () => {
        const {stdout} = await homelab.run('vm config show db')
        expect(stdout)
          .to.match(/^KEY +VALUE\n/)
          .and.match(/^onboot +yes$/m)
        const {stdout: chosen} = await homelab.run('vm config show db --columns value --no-header')
        expect(chosen).to.match(/^order=scsi0$/m)
      })

      it('distinguishes current, pending and snapshot values', async () => {
        const before = (await homelab.json('vm config show db')).config.cores
        const {node, vmid} = guestCalled('db')
        await homelab.json(`api post /nodes/${node}/qemu/${vmid}/snapshot -d snapname=early --wait`)
        await homelab.json(`vm config set db cores=${before + 1}`)
        expect((await homelab.json('vm config show db')).config.cores).to.equal(before + 1)
        expect((await homelab.json('vm config show db --current')).config.cores).to.equal(before)
        const at = await homelab.json('vm config show db --at early')
        expect(at).to.include({snapshot: 'early'})
        expect(at.config.cores).to.equal(before)
        const {pending} = await homelab.json('vm config show db --pending')
        expect(pending).to.deep.include({key: 'cores', value: before, pending: before + 1, deleted: false})
        await homelab.json('vm config show db --at never', {exitCode: 5})
        await homelab.json('vm config show db --at early --current', {exitCode: 2})
      })
    })

    describe('set', () => {
      for (const [noun, name, key] of [
        ['vm', 'scratch', 'name'],
        ['lxc', 'playground', 'hostname'],
      ] as const) {
        it(`${noun}: sets and deletes keys, reports the changes, and is idempotent`, async () => {
          const first = await homelab.json(`${noun} config set ${name} onboot=yes description=one=two cores=3`)
          expect(first).to.include({name, changed: true})
          expect(first.changes).to.deep.include({key: 'description', after: 'one=two'})
          const {config} = await homelab.json(`${noun} config show ${name}`)
          expect(config).to.include({[key]: name, onboot: true, description: 'one=two', cores: 3})
          const sent = writes().length
          const again = await homelab.json(`${noun} config set ${name} onboot=1 cores=3 --delete searchdomain`)
          expect(again).to.deep.include({changed: false, changes: []})
          expect(writes()).to.have.length(sent)
          const gone = await homelab.json(`${noun} config set ${name} --delete description,cores`)
          expect(gone.changes.map((change: {key: string}) => change.key)).to.deep.equal(['description', 'cores'])
          expect((await homelab.json(`${noun} config show ${name}`)).config).not.to.have.any.keys(
            'description',
            'cores',
          )
        })
      }

      it('reads long texts from a file and from stdin', async () => {
        const file = homelab.folder.write('notes.md', '# Notes\n\nfirst & last; 100%\n')
        await homelab.json(`vm config set scratch description=@${file}`)
        expect(guestCalled('scratch').config['description']).to.equal('# Notes\n\nfirst & last; 100%')
        await homelab.json('vm config set scratch description=@-', {stdin: 'from stdin\n'})
        expect(guestCalled('scratch').config['description']).to.equal('from stdin')
        await homelab.json('vm config set scratch description=@/nowhere', {exitCode: 2})
      })

      it('reports changes that are pending until a restart, and reverts them', async () => {
        const result = await homelab.json('vm config set db cores=7 onboot=no')
        expect(result).to.include({changed: true})
        expect(result.pendingRestart).to.deep.equal(['cores'])
        const {stdout} = await homelab.run('vm config set git cores=7')
        expect(stdout).to.contain('homelab proxmox vm reboot git')
        const reverted = await homelab.json('vm config set db --revert cores,memory')
        expect(reverted.changes.map((change: {key: string}) => change.key)).to.deep.equal(['cores'])
        expect(reverted).not.to.have.property('pendingRestart')
        expect(guestCalled('db').pending).to.equal(undefined)
      })

      it('adds a disk in a task, whose UPID --no-wait prints', async () => {
        const result = await homelab.json('vm config set scratch scsi3=nas:4')
        expect(result.task.outcome).to.equal('ok')
        expect(result.changes[0].after).to.match(/^nas:103\/vm-103-disk-\d\.raw,size=4G$/)
        const started = await homelab.json('vm config set scratch scsi4=nas:4 --no-wait')
        expect(started.upid).to.match(/^UPID:.*:qmconfig:103:/)
      })

      it('destroys a detached disk only when told so', async () => {
        await homelab.json('vm config set scratch scsi3=nas:4')
        await homelab.json('vm config set scratch --delete scsi3')
        expect(guestCalled('scratch').config).to.have.property('unused0')
        const unanswered = await homelab.json('vm config set scratch --delete unused0', {exitCode: 2})
        expect(unanswered.error.hint).to.contain('--yes')
        await homelab.json('vm config set scratch --delete unused0 --yes')
        expect(guestCalled('scratch').config).not.to.have.property('unused0')
      })

      it('works on a selection', async () => {
        const result = await homelab.json('vm config set -l status=running protection=yes')
        expect(result.results.map(({target}: {target: string}) => target)).to.deep.equal(['db', 'git', 'ci'])
        expect(guestCalled('ci').config['protection']).to.equal(1)
      })

      it('plans without changing anything', async () => {
        const result = await homelab.json('vm config set scratch cores=9 --delete onboot --dry-run')
        expect(result).to.include({dryRun: true, vmid: 103})
        expect(result.changes).to.deep.include({key: 'cores', before: 1, after: 9})
        const {stdout} = await homelab.run('vm config set scratch cores=9 -n')
        expect(stdout).to.match(/- cores: 1\n +\+ cores: 9/)
        expect(writes()).to.deep.equal([])
      })

      for (const [what, words, said, release] of [
        ['an unknown key, with the one that was meant', 'core=4', 'cores', SCHEMA_RELEASE],
        ['an index that is too high', 'net32=virtio', 'net31', SCHEMA_RELEASE],
        ['a number that is none', 'cores=two', 'number'],
        ['a flag that is none', 'onboot=maybe', 'onboot=yes'],
        ['an empty value', 'description=', '--unset description'],
        ['a key for two things at once', 'cores=4 --delete cores', 'once'],
        ['a password where everybody can read it', 'cipassword=Sesame123', '--password-stdin'],
        ['nothing at all', '', 'key=value'],
      ] as const) {
        it(`refuses ${what}`, async () => {
          if (release !== undefined) await homelab.startCluster({pveVersion: release})

          const {json, stdout} = await homelab.run(`vm config set scratch ${words} --json`, {exitCode: 2})
          expect(`${json().error.message} ${json().error.hint}`).to.contain(said)
          expect(stdout).not.to.contain('Sesame123')
          expect(writes()).to.deep.equal([])
        })
      }

      it("reports the server's validation errors by field", async () => {
        const result = await homelab.json('vm config set scratch bios=coreboot', {exitCode: 2})
        expect(result.error.message).to.contain('bios')
      })
    })

    it('one of two concurrent changes wins, and the other exits with 6, reports the change and loses nothing', async () => {
      const before = guestCalled('db').config
      let writers = 0
      let release!: () => void
      const bothHaveRead = new Promise<void>((resolve) => {
        release = resolve
      })
      // Only a write proves that the answer to the read before it has arrived.
      homelab.cluster.intercept = ({method}) => {
        if (method !== 'PUT') return undefined
        if (++writers === 2) release()
        return {holdRequest: () => bothHaveRead}
      }

      const ends = await Promise.all(
        ['description=mine', 'onboot=no'].map(async (pair) => {
          const {exitCode, stdout} = await runProcess(
            ['proxmox', 'vm', 'config', 'set', 'db', pair, '--json'],
            homelab.cluster.env,
          )
          return {exitCode, result: JSON.parse(stdout)}
        }),
      )
      expect(ends.map(({exitCode}) => exitCode).sort()).to.deep.equal([0, 6])
      const winner = ends.find(({exitCode}) => exitCode === 0)!.result
      const loser = ends.find(({exitCode}) => exitCode === 6)!.result
      expect(winner.changed).to.equal(true)
      expect(loser.error).to.include({code: 'digest-changed', exitCode: 6})
      expect(loser.error.message).to.contain(winner.changes[0].key)
      expect(loser.error.details.changedMeanwhile).to.deep.equal(winner.changes)
      expect(loser.error.details.wanted[0].key).not.to.equal(winner.changes[0].key)
      const now = guestCalled('db').config
      const changed = Object.keys({...before, ...now}).filter((key) => before[key] !== now[key])
      expect(changed).to.deep.equal([winner.changes[0].key])
    })

    for (const method of ['GET', 'PUT']) {
      it(`follows a guest that moves before the ${method} arrives`, async () => {
        const guests = homelab.cluster.simulator.world.store.of('guests')
        homelab.cluster.intercept = (request) => {
          if (
            request.method === method &&
            /\/qemu\/103\/config$/.test(request.path) &&
            guests.get(103)!.node === 'pve2'
          ) {
            guests.update(103, {node: 'pve1'})
          }

          return undefined
        }

        const result = await homelab.json('vm config set scratch cores=5')
        expect(result).to.include({changed: true, node: 'pve1'})
        expect(guests.get(103)!.config['cores']).to.equal(5)
      })
    }

    it('refuses to change a locked guest', async () => {
      const guests = homelab.cluster.simulator.world.store.of('guests')
      guests.update(103, {config: {...guests.get(103)!.config, lock: 'backup'}})
      const result = await homelab.json('vm config set scratch cores=5', {exitCode: 6})
      expect(result.error.code).to.equal('locked')
    })

    it('checks whether a change was applied if the response is lost', async () => {
      homelab.cluster.intercept = ({method}) => (method === 'PUT' ? {drop: 'after'} : undefined)
      const done = await homelab.json('vm config set scratch cores=5')
      expect(done).to.include({changed: true})
      homelab.cluster.intercept = ({method}) => (method === 'PUT' ? {drop: 'before'} : undefined)
      await homelab.json('vm config set scratch cores=6', {exitCode: 12})
      expect(guestCalled('scratch').config['cores']).to.equal(5)
    })
  })
}
