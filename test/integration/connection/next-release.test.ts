import path from 'node:path'
import {expect} from 'chai'
import sinon from 'sinon'
import {demo} from '../../../src/simulator/fixtures/demo.js'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {NEW_KEY, NEW_STORAGE, playNextRelease} from '../../helpers/proxmox/next-release.js'

describe('an invented Proxmox VE 11.0', () => {
  let cluster: TestCluster
  let folder: ConfigFolder

  beforeEach(async () => {
    folder = new ConfigFolder()
    const fixture = {...demo, storages: [...demo.storages!, NEW_STORAGE]}
    cluster = await startCluster({fixture, pveVersion: '9.3'})
    playNextRelease(cluster.simulator)
  })

  afterEach(async () => {
    sinon.restore()
    await cluster.stop()
    folder.remove()
  })

  const attempt = (line: string) => cluster.run(line.split(' '), {configDir: folder.path})
  async function run(line: string) {
    const outcome = await attempt(line)
    expect(outcome.exitCode, `${line}\n${outcome.stdout}${outcome.stderr}`).to.equal(0)
    return outcome
  }

  const json = async (line: string) => (await run(`${line} --json`)).json()

  it('creates, snapshots, backs up, stops and restores guests', async () => {
    expect(await json('proxmox api get /version')).to.include({release: '11.0'})
    await run('vm create web ubuntu-22.04 --start')
    await run('lxc create cache debian-12 --start')
    await run('snapshot create web before-upgrade')
    const {stdout: upid} = await run('backup run web --storage nas --no-wait')
    await run(`task wait ${upid.trim()}`)
    expect((await run('cluster status')).stdout).to.match(/pve1 .*online/)
    await run('vm stop web --yes')
    await run('vm delete web --yes')
    await run('backup restore web --start')
    expect(await json('vm show web')).to.include({status: 'running'})
    expect((await run('vm config show web')).stdout).to.contain(NEW_KEY)
  })

  it('shows a storage of an unknown type, and puts a guest on it', async () => {
    expect((await run('proxmox storage list')).stdout).to.match(/crystal +.*crystalfs/)
    await run('lxc create cache debian-12 --storage crystal')
    expect((await run('lxc config show cache')).stdout).to.contain('crystal:')
  })

  it('leaves unknown options and content types of a storage to the server', async () => {
    await run('proxmox storage set nas novel-option=on --content backup,crystals --dry-run')
    expect((await attempt('proxmox storage set nas --content bakup')).stderr).to.contain('Did you mean "backup"?')
  })

  it('audits the backups', async () => {
    expect((await attempt('proxmox backup audit scratch')).exitCode).to.equal(10)
    await run('proxmox job create scratch --storage nas --schedule 02:00')
    await run('proxmox backup run scratch --storage nas')
    await run('proxmox backup audit scratch')
  })

  for (const guest of ['scratch', 'dns']) {
    it(`tests a backup of ${guest}, and names the key that it removed`, async () => {
      await run(`backup run ${guest} --storage nas`)
      expect((await run(`proxmox backup test ${guest} --yes --json`)).stdout).to.contain(NEW_KEY)
    })
  }

  it('finds no difference after an export', async () => {
    const files = path.join(folder.path, 'cluster')
    await run(`proxmox export --to ${files}`)
    await run(`proxmox diff -f ${files}`)
  })

  it('unsets a field, and removes a key that it does not know', async () => {
    await run('proxmox group create ops --comment temporary')
    await run('proxmox group set ops --unset comment')
    expect((await run('proxmox group show ops')).stdout).not.to.contain('temporary')
    await run(`vm config set scratch --delete ${NEW_KEY}`)
    expect((await run('vm config show scratch')).stdout).not.to.contain(NEW_KEY)
  })

  for (const [line, meant] of [
    ['vm config set scratch memroy=1024', 'memory'],
    ['vm create web --empty --set memroy=1024', 'memory'],
    ['proxmox storage set nas prune-bakups=keep-last=1', 'prune-backups'],
    ['vm create web --empty --os-type win111', 'win11'],
    ['proxmox api put /nodes/pve1/config -d descripton=x', 'description'],
  ] as const) {
    it(`lets the server refuse "${line}", and suggests ${meant}`, async () => {
      const {exitCode, stderr} = await attempt(line)
      expect(stderr).to.contain(`Did you mean "${meant}"?`)
      expect(exitCode).to.equal(2)
      expect(cluster.requests.some(({method}) => method !== 'GET')).to.equal(true)
    })
  }

  it('warns about a typo that the server never sees', async () => {
    expect((await run('vm config set scratch --delete memroy')).stderr).to.contain('Did you mean memory?')
  })

  it('never sends a parameter of the request as a key', async () => {
    expect((await attempt('vm create web --empty --set force=1')).exitCode).to.equal(2)
    expect(cluster.requests.filter(({method}) => method !== 'GET')).to.deep.equal([])
  })
})
