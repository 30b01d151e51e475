import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {SCHEMA_RELEASE} from '../../helpers/proxmox/releases.js'

for (const [noun, source] of [
  ['vm', 'empty: true'],
  ['lxc', 'template: debian-12'],
] as const) {
  describe(`${noun} create -f with several guests`, () => {
    let cluster: TestCluster
    let folder: string

    before(async () => {
      cluster = await startCluster()
      folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-guests-'))
    })

    after(async () => {
      await cluster.stop()
      fs.rmSync(folder, {recursive: true, maxRetries: 10})
    })

    const guest = (name: string, ...lines: string[]) => [`name: ${name}`, source, 'storage: nas', ...lines].join('\n')
    const create = async (documents: readonly string[], ...flags: string[]) => {
      const file = path.join(folder, 'guests.yaml')
      fs.writeFileSync(file, documents.join('\n---\n'))
      cluster.requests.length = 0
      const {json, exitCode} = await cluster.run(['proxmox', noun, 'create', '-f', file, ...flags, '--json'])
      return {exitCode, result: json()}
    }

    const onlyGets = () => cluster.requests.every(({method}) => method === 'GET')

    it('validates all guests before it creates the first', async () => {
      for (const [documents, code, text] of [
        [[guest('one'), guest('two', 'pool: nowhere')], 5, 'two: '],
        [[guest('one'), guest('one')], 6, 'the name one'],
        [[guest('one', 'vmid: 500'), guest('two', 'vmid: 500')], 6, 'the VMID 500'],
        [[guest('one'), guest('two', 'node: pve3')], 8, 'two: node pve3 cannot take'],
      ] as const) {
        for (const flags of [[], ['--dry-run']]) {
          const {exitCode, result} = await create(documents, ...flags)
          expect(exitCode, JSON.stringify(result)).to.equal(code)
          expect(result.error.message).to.contain(text)
          expect(onlyGets()).to.equal(true)
        }
      }
    })

    it('checks all guests against the schema before it creates the first', async () => {
      const shared = cluster
      cluster = await startCluster({pveVersion: SCHEMA_RELEASE})
      try {
        for (const flags of [[], ['--dry-run']]) {
          const {exitCode, result} = await create([guest('one'), guest('two', 'tags: a!b')], ...flags)
          expect(exitCode, JSON.stringify(result)).to.equal(2)
          expect(result.error.message).to.contain('invalid value for tags in ')
          expect(onlyGets()).to.equal(true)
        }
      } finally {
        await cluster.stop()
        cluster = shared
      }
    })

    if (noun === 'vm') {
      it('counts the memory of the earlier VMs that start', async () => {
        const documents = [guest('one', 'memory: 50GiB'), guest('two', 'memory: 50GiB')]
        const {exitCode, result} = await create(documents, '--start')
        expect(exitCode, JSON.stringify(result)).to.equal(8)
        expect(result.error.message).to.contain('two: no node')
        expect(onlyGets()).to.equal(true)
        expect((await create(documents, '--dry-run')).exitCode).to.equal(0)
      })
    }

    it('a dry run shows all guests, each with its own VMID', async () => {
      const {exitCode, result} = await create([guest('one', 'node: auto'), guest('two')], '--dry-run')
      expect(exitCode, JSON.stringify(result)).to.equal(0)
      expect(result.results.map(({name, vmid}: {name: string; vmid: number}) => [name, vmid])).to.deep.equal([
        ['one', 104],
        ['two', 105],
      ])
      expect(onlyGets()).to.equal(true)
    })

    it('creates each guest once, however often the file is applied', async () => {
      const documents = [guest('one'), guest('two')]
      const first = await create([documents[0]!, `- {${guest('two').replaceAll('\n', ', ')}}`])
      expect(first.exitCode, JSON.stringify(first.result)).to.equal(0)
      expect(first.result.summary).to.deep.equal({ok: 2, failed: 0})
      expect(
        first.result.results.map(({changed, target}: {changed: boolean; target: string}) => [target, changed]),
      ).to.deep.equal([
        ['one', true],
        ['two', true],
      ])

      const again = await create(documents)
      expect(again.exitCode).to.equal(6)
      expect(again.result.error.code).to.equal('already-exists')
      expect(onlyGets()).to.equal(true)

      const {exitCode, result} = await create([...documents, guest('three')], '--if-not-exists')
      expect(exitCode, JSON.stringify(result)).to.equal(0)
      expect(result.summary).to.deep.equal({ok: 3, failed: 0})
      expect(result.results.map(({changed}: {changed: boolean}) => changed)).to.deep.equal([false, false, true])
      const last = await create(documents, '--if-not-exists')
      expect(last.exitCode).to.equal(0)
      expect(last.result.results.every(({changed}: {changed: boolean}) => !changed)).to.equal(true)
      expect(onlyGets()).to.equal(true)
    })

    it('exits with 9 if some guests could not be created', async () => {
      await cluster.simulator.faults.add({
        kind: 'task-fail',
        type: noun === 'vm' ? 'qmcreate' : 'vzcreate',
        times: 1,
      } as never)
      const {exitCode, result} = await create([guest('five'), guest('six')], '--parallel', '1')
      expect(exitCode, JSON.stringify(result)).to.equal(9)
      expect(result.summary).to.deep.equal({ok: 1, failed: 1})
    })

    it('applies flags to all guests, but rejects a name, a VMID and --no-wait', async () => {
      const documents = [guest('seven'), guest('eight')]
      const {result} = await create(documents, '--memory', '1GiB', '--dry-run')
      expect(
        result.results.map(({parameters}: {parameters: {memory: number}}) => Number(parameters.memory)),
      ).to.deep.equal([1024, 1024])
      for (const flags of [['nine'], ['--vmid', '900'], ['--no-wait']]) {
        expect((await create(documents, ...flags)).exitCode, flags.join(' ')).to.equal(2)
      }
    })
  })
}
