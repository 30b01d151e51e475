import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {OTHER_VM} from '../../helpers/guests/other-identity.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

interface Row {
  readonly name: string
  readonly backup: string
  readonly state: string
  readonly guest?: string
  readonly backupTime?: string
}

describe('an autopilot config file with guests: all', () => {
  let cluster: TestCluster
  let home: string
  beforeEach(async () => {
    cluster = await startCluster()
    home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-all-guests-'))
    write()
  })
  afterEach(async () => {
    await cluster.stop()
    fs.rmSync(home, {recursive: true, force: true, maxRetries: 10})
  })

  const write = (more: object = {}): void =>
    fs.writeFileSync(
      path.join(home, 'homelab-autopilot.yaml'),
      JSON.stringify({
        backup: {storage: 'nas', retention: {keep_last: 1}, export_cluster: false},
        guests: 'all',
        except: [...ELSEWHERE],
        ...more,
      }),
    )
  const homelab = async (...argv: string[]) => {
    const {exitCode, json, stderr} = await cluster.run([...argv, '--json'], {
      configDir: home,
      env: {HOMELAB_POLL_INTERVAL: '5ms'},
    })
    return {exitCode, stderr, result: json()}
  }

  const status = async (): Promise<Map<string, Row>> => {
    const rows = (await homelab('autopilot', 'status')).result as Row[]
    return new Map(rows.map((row) => [row.name, row]))
  }

  const backUp = async (): Promise<readonly string[]> => {
    const {results} = (await homelab('autopilot', 'backup', 'run')).result as {results: {target: string; ok: boolean}[]}
    return results.map(({ok, target}) => `${target} ${ok ? 'ok' : 'failed'}`).sort()
  }

  const backupsOf = async (service: string): Promise<readonly string[]> => {
    const {result} = await homelab('autopilot', 'backup', 'list', service)
    return (result as {id: string}[]).map(({id}) => id)
  }

  it('check reports a guest that HA has given up on', async () => {
    await cluster.stop()
    cluster = await startCluster({speed: 'stepped'})
    await cluster.simulator.faults.add({kind: 'task-fail', type: 'qmstart', times: 'always'})
    const added = await homelab('proxmox', 'api', 'post', '/cluster/ha/resources', '-d', 'sid=vm:103')
    expect(added.exitCode, added.stderr).to.equal(0)
    await cluster.simulator.advance(3600)
    const {exitCode, result} = await homelab('autopilot', 'check')
    expect(result).to.deep.include({name: 'HA resource scratch', state: 'down', problem: 'HA has given up on it'})
    expect(exitCode).to.equal(10)
  })

  it('a template is not mistaken for a guest while its node is offline', async () => {
    const before = [...(await status()).keys()]
    await cluster.simulator.faults.add({kind: 'node-offline', node: 'pve3'})
    expect([...(await status()).keys()]).to.have.members(before)
  })

  it("a backup from another server's autopilot does not count, even with the same VMID and name", async () => {
    const forgetRuns = () => fs.rmSync(path.join(home, 'state/autopilot'), {recursive: true})
    await homelab('autopilot', 'backup', 'run', 'git')
    forgetRuns()
    expect((await status()).get('git')).to.include({backup: 'ok'})

    forgetRuns()
    const guests = cluster.simulator.world.store.of('guests')
    guests.update(101, {
      config: {...guests.get(101)!.config, ...OTHER_VM, net0: 'virtio=BC:24:11:AA:BB:CC,bridge=vmbr0'},
    })
    expect((await status()).get('git')).to.include({backup: 'missing'})
    const {result} = await homelab('autopilot', 'backup', 'list', 'git')
    expect((result as {from: string}[]).map(({from}) => from)).to.deep.equal(['another guest with the same VMID'])
  })

  it('guests: all includes new guests, excludes templates and exceptions, and keeps the settings of listed guests', async () => {
    write({except: ['scratch', 201, 'tag=dev'], services: [{name: 'names', type: 'lxc', vmid: 200, backup: false}]})
    expect([...(await status()).values()].map(({backup, name}) => `${name} ${backup}`)).to.have.members([
      ...['names off', 'db missing', 'git missing'],
    ])
    await homelab('vm', 'create', 'new', 'ubuntu-22.04', '--node', 'pve1')
    expect(await backUp()).to.deep.equal(['db ok', 'git ok', 'new ok'])
  })

  it('guests stay listed with an unknown state while the cluster is unreachable', async () => {
    cluster.intercept = () => ({drop: 'before'})
    expect((await homelab('autopilot', 'backup', 'run')).exitCode, 'nothing is known yet').to.equal(3)
    expect((await homelab('autopilot', 'validate')).exitCode, 'the file is valid').to.equal(0)
    expect((await homelab('autopilot', 'validate', '--online')).exitCode).to.equal(3)
    cluster.intercept = undefined
    await backUp()
    cluster.intercept = () => ({drop: 'before'})
    const rows = await status()
    expect([...rows.keys()]).to.have.members(['db', 'git', 'dns', 'proxy'])
    for (const row of rows.values()) expect(row).to.include({backup: 'unverified', state: 'unknown'})

    expect(await backUp()).to.deep.equal(['db failed', 'dns failed', 'git failed', 'proxy failed'])
  })

  it('keeps the backups of a deleted guest apart from those of the next one with its VMID', async () => {
    await backUp()
    const [old] = await backupsOf('db')
    await homelab('vm', 'delete', 'db', '--force', '--yes')
    expect((await status()).get('db')).to.include({backup: 'gone', state: 'ok'})
    await homelab('vm', 'create', 'shop', 'ubuntu-22.04', '--vmid', '100', '--node', 'pve1')
    for (const round of [1, 2]) {
      expect(await backUp(), `round ${round}`)
        .to.include('shop ok')
        .and.not.to.include('db ok')
    }

    expect(await backupsOf('db')).to.deep.equal([old])
    expect(await backupsOf('shop')).to.have.length(1)
    expect((await status()).get('shop')).to.include({backup: 'ok'})
    const refused = await homelab('autopilot', 'backup', 'restore', 'db', '--in-place', '--yes')
    expect(refused.result).to.have.nested.property('error.message').that.contains('VMID 100 is used by shop')
    await homelab('vm', 'delete', 'shop', '--force', '--yes')
    await homelab('autopilot', 'backup', 'restore', 'db', '--in-place', '--yes')
    expect((await status()).get('db')).to.include({backup: 'ok'})
  })

  async function rebuildDb(): Promise<void> {
    await homelab('autopilot', 'backup', 'run', 'db')
    await homelab('vm', 'delete', 'db', '--force', '--yes')
    await homelab('vm', 'create', 'db', 'ubuntu-22.04', '--vmid', '150', '--node', 'pve1')
  }

  for (const services of [[], [{name: 'db', type: 'vm', vmid: 100}]]) {
    it(`remove forgets a deleted guest with ${services.length} entries, and keeps its namesake`, async () => {
      write({services})
      await rebuildDb()
      expect((await homelab('autopilot', 'remove', 'db', '--yes')).exitCode).to.equal(0)
      expect([...(await status()).keys()])
        .to.include('db-150')
        .and.not.to.include('db')
      expect(await backUp()).to.include('db-150 ok')
      expect(await backupsOf('db')).to.deep.equal(await backupsOf('db-150'))
      expect((await homelab('proxmox', 'backup', 'list', '100')).result).to.have.length(1)
    })
  }

  it('errors about a deleted guest name its namesake', async () => {
    await rebuildDb()
    for (const command of ['backup run db', 'backup run db --dry-run', 'stop db', 'restore db --in-place --dry-run']) {
      const {result} = await homelab('autopilot', ...command.split(' '))
      expect(JSON.stringify(result), command).to.contain('For db (VM 150), use the name db-150')
    }
  })

  it('the hint of remove names exactly one living guest', async () => {
    await rebuildDb()
    const refusal = async (name: string) => (await homelab('autopilot', 'remove', name, '--yes')).result
    expect(await refusal('db-150'))
      .to.have.nested.property('error.hint')
      .that.contains('Add 150 to')
    expect(await refusal('git'))
      .to.have.nested.property('error.hint')
      .that.contains('Add git to')
  })

  it('a renamed guest is recognized by its identity, and can be selected by both names', async () => {
    await backUp()
    const before = [await backupsOf('git'), await backupsOf('dns')]
    await homelab('vm', 'set', 'git', '--name', 'forge')
    await homelab('lxc', 'set', 'dns', '--name', 'names')
    const rows = await status()
    expect(rows.get('git')).to.include({backup: 'ok', guest: 'forge'})
    expect(rows.get('dns')).to.include({backup: 'ok', guest: 'names'})
    expect(rows.size).to.equal(4)
    expect([await backupsOf('forge'), await backupsOf('names')]).to.deep.equal(before)
    await homelab('vm', 'create', 'git', 'ubuntu-22.04', '--vmid', '150', '--node', 'pve1')
    expect((await status()).get('git-150')).to.include({backup: 'missing', guest: 'git'})
    const {result} = await homelab('autopilot', 'backup', 'list', 'git')
    expect(result).to.have.nested.property('error.message', '"git" is ambiguous: it may be forge or git-150')
  })

  it('backs up a VM without a name', async () => {
    await homelab('proxmox', 'api', 'put', '/nodes/pve2/qemu/101/config', '-d', 'delete=name')
    for (const round of [1, 2]) expect(await backUp(), `round ${round}`).to.include('vm-101 ok')

    expect((await status()).get('vm-101')).to.include({backup: 'ok'})
  })

  it('backs up both guests while one has the name of a listed service, and afterwards', async () => {
    write({services: [{name: 'db', type: 'vm'}]})
    await backUp()
    for (const name of ['db', 'git']) {
      await homelab('proxmox', 'api', 'put', '/nodes/pve2/qemu/101/config', '-d', `name=${name}`)
      expect(await backUp(), name).to.deep.equal(['db ok', 'dns ok', 'git ok', 'proxy ok'])
      expect((await backupsOf('db')).join()).to.match(/^nas:backup\/vzdump-qemu-100-[^,]+$/)
    }
  })

  it('backs up two guests that have the name of a listed service from the start, and fails that service', async () => {
    write({services: [{name: 'db', type: 'vm'}]})
    await homelab('proxmox', 'api', 'put', '/nodes/pve2/qemu/101/config', '-d', 'name=db')
    // Otherwise the list of the cluster may still have the former name.
    cluster.simulator.sendUpdates()
    expect(await backUp()).to.include.members(['db failed', 'db-100 ok', 'db-101 ok'])
  })

  it('a guest named like a service gets another name, and a new service named like a guest is refused', async () => {
    const db = {name: 'db', type: 'generic', backup_paths: [home]}
    write({services: [db]})
    expect([...(await status()).keys()]).to.include.members(['db', 'db-100'])
    write({services: [{...db, name: 'git'}]})
    const {exitCode, result} = await homelab('autopilot', 'status')
    expect(exitCode).to.equal(78)
    expect(JSON.stringify(result)).to.contain('there are two services named git').and.to.contain('git (VM 101)')
  })
})

/** Guests of the node that does not have the storage. */
const ELSEWHERE = ['ci', 'playground', 'scratch']
