import {mkdtempSync, rmSync, writeFileSync} from 'node:fs'
import {tmpdir} from 'node:os'
import {join} from 'node:path'
import {expect} from 'chai'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

describe('names of guests', () => {
  let cluster: TestCluster

  beforeEach(async () => {
    cluster = await startCluster({holdUpdates: true})
  })

  afterEach(() => cluster.stop())

  const run = async (...argv: string[]) => {
    const {json, exitCode} = await cluster.run(['proxmox', ...argv, '--json'])
    return {exitCode, result: json()}
  }

  const rename = (vmid: number, name: string) => {
    const guests = cluster.simulator.world.store.of('guests')
    const {config} = guests.get(String(vmid))!
    guests.update(String(vmid), {config: {...config, [config['hostname'] === undefined ? 'name' : 'hostname']: name}})
    cluster.simulator.sendUpdates()
  }

  const writes = () => cluster.requests.filter(({method}) => method !== 'GET')

  it('refuses a number that is the VMID of one guest and the name of another', async () => {
    rename(103, '101')
    const {exitCode, result} = await run('vm', 'delete', '101', '--yes')
    expect(exitCode).to.equal(6)
    expect(result.error.code).to.equal('ambiguous-name')
    expect(result.error.details.candidates.map(({vmid}: {vmid: number}) => vmid)).to.have.members([101, 103])
    expect(result.error.hint).to.contain('vmid=101 (VM').and.to.contain('vmid=103 (VM "101"')
    expect(writes()).to.deep.equal([])
    expect((await run('vm', 'show', 'vmid=101')).result.vmid).to.equal(101)
    expect((await run('vm', 'show', '103')).result.vmid).to.equal(103)
    expect((await run('vm', 'clone', '101', 'copy')).result.error.code).to.equal('ambiguous-name')
    rename(202, '100')
    expect((await run('lxc', 'delete', '100', '--yes')).result.error.code).to.equal('ambiguous-name')
  })

  it('-o name prints a reference that selects the same guest', async () => {
    rename(103, '101')
    rename(101, 'db')
    rename(202, 'db')
    const {stdout} = await cluster.run(['proxmox', 'vm', 'list', '-l', 'vmid~^10[0-3]$', '-o', 'name'])
    const words = stdout.trim().split('\n')
    expect(words).to.include.members(['100', 'vmid=101', '103'])
    for (const [index, word] of words.entries()) {
      expect((await run('vm', 'show', word)).result.vmid).to.equal(100 + index)
    }
  })

  for (const [way, argv] of [
    ['vm create', ['vm', 'create', 'NAME', '--empty', '--storage', 'nas']],
    ['vm create from a template', ['vm', 'create', 'NAME', 'ubuntu-22.04']],
    ['lxc create', ['lxc', 'create', 'NAME', 'debian-12', '--storage', 'nas']],
    ['vm clone', ['vm', 'clone', 'git', 'NAME']],
    ['vm rename', ['vm', 'rename', 'scratch', 'NAME']],
    ['lxc rename', ['lxc', 'rename', 'playground', 'NAME']],
    ['vm config set', ['vm', 'config', 'set', 'scratch', 'name=NAME']],
    ['lxc config set', ['lxc', 'config', 'set', 'playground', 'hostname=NAME']],
  ] as const) {
    it(`${way}: refuses a name that exists or looks like a VMID, unless duplicates are allowed`, async () => {
      const named = (name: string, ...more: string[]) => run(...argv.map((word) => word.replace('NAME', name)), ...more)
      for (const name of ['db', '12345']) {
        for (const flags of [[], ['--dry-run']]) {
          const {exitCode, result} = await named(name, ...flags)
          expect(exitCode, JSON.stringify(result)).to.equal(6)
          expect(result.error.code).to.equal('already-exists')
          expect(result.error.hint).to.contain('--allow-duplicate')
        }
      }

      expect(writes()).to.deep.equal([])
      const {exitCode, result} = await named('db', '--allow-duplicate')
      expect(exitCode, JSON.stringify(result)).to.equal(0)
      expect(result.changed).to.equal(true)
      expect(result.warnings[0]).to.contain('another guest is already named "db" (VMID 100)')
    })
  }

  it('refuses to give several guests one name', async () => {
    const {exitCode, result} = await run('vm', 'config', 'set', '-l', 'name=scratch', '-l', 'name=git', 'name=twin')
    expect(exitCode).to.equal(6)
    expect(result.error.details).to.deep.include({field: 'name', value: 'twin'})
    expect(writes()).to.deep.equal([])
  })

  it('a file that is applied twice creates one guest', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'homelab-spec-'))
    for (const [noun, source] of [
      ['vm', 'empty: true'],
      ['lxc', 'template: debian-12'],
    ] as const) {
      const file = join(folder, `${noun}.yaml`)
      writeFileSync(file, `name: once-${noun}\nstorage: nas\n${source}\n`)
      const first = await run(noun, 'create', '-f', file, '--if-not-exists')
      expect(first.exitCode, JSON.stringify(first.result)).to.equal(0)
      expect(first.result.changed).to.equal(true)
      expect((await run(noun, 'create', '-f', file)).result.error.code).to.equal('already-exists')
      const {vmid, node} = first.result
      const again = await run(noun, 'create', '-f', file, '--if-not-exists')
      expect(again.exitCode).to.equal(0)
      expect(again.result).to.deep.equal({
        vmid,
        node,
        name: `once-${noun}`,
        status: 'stopped',
        changed: false,
        type: noun === 'vm' ? 'qemu' : 'lxc',
      })
      expect((await run(noun, 'list', '-l', `name=once-${noun}`)).result).to.have.length(1)
    }

    rmSync(folder, {recursive: true, maxRetries: 10})
  })

  it('--if-not-exists keeps an existing clone, but does not accept a guest of the other type', async () => {
    expect((await run('vm', 'clone', 'git', 'db', '--if-not-exists')).result).to.include({vmid: 100, changed: false})
    expect((await run('vm', 'create', 'playground', '--empty', '--if-not-exists')).exitCode).to.equal(6)
  })

  it('refuses a static address that another guest has, and skips the check without one', async () => {
    const ip = '192.0.2.77/24'
    expect((await run('lxc', 'create', 'one', 'debian-12', '--storage', 'nas', '--ip', ip)).exitCode).to.equal(0)
    const clash = ['vm', 'create', 'two', 'ubuntu-22.04', '--ip', '192.0.2.77/25', '--gateway', '192.0.2.1']
    const {exitCode, result} = await run(...clash)
    expect(exitCode, JSON.stringify(result)).to.equal(6)
    expect(result.error.message).to.contain('one (container').and.to.contain('192.0.2.77')
    expect((await run(...clash, '--allow-duplicate')).exitCode).to.equal(0)
    const before = cluster.requests.length
    const dhcp = await run('lxc', 'create', 'three', 'debian-12', '--storage', 'nas', '--ip', 'dhcp', '--dry-run')
    expect(dhcp.exitCode).to.equal(0)
    expect(cluster.requests.slice(before).filter(({path}) => path.endsWith('/config'))).to.deep.equal([])
  })
})
