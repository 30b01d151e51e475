import path from 'node:path'
import {expect} from 'chai'
import sinon from 'sinon'
import {demo} from '../../../src/simulator/fixtures/demo.js'
import {useHomelab} from '../../helpers/fixture.js'
import {NEW_KEY, NEW_STORAGE, playNextRelease} from '../../helpers/proxmox/next-release.js'

describe('an invented Proxmox VE 11.0', () => {
  const fixture = {...demo, storages: [...demo.storages!, NEW_STORAGE]}
  const homelab = useHomelab({cluster: {fixture, pveVersion: '9.3'}})

  beforeEach(() => {
    playNextRelease(homelab.cluster.simulator)
  })

  afterEach(() => sinon.restore())

  it('creates, snapshots, backs up, stops and restores guests', async () => {
    expect(await homelab.json('api get /version')).to.include({release: '11.0'})
    await homelab.run('vm create web ubuntu-22.04 --start')
    await homelab.run('lxc create cache debian-12 --start')
    await homelab.run('snapshot create web before-upgrade')
    const {stdout: upid} = await homelab.run('backup run web --storage nas --no-wait')
    await homelab.run(`task wait ${upid.trim()}`)
    expect((await homelab.run('cluster status')).stdout).to.match(/pve1 .*online/)
    await homelab.run('vm stop web --yes')
    await homelab.run('vm delete web --yes')
    await homelab.run('backup restore web --start')
    expect(await homelab.json('vm show web')).to.include({status: 'running'})
    expect((await homelab.run('vm config show web')).stdout).to.contain(NEW_KEY)
  })

  it('shows a storage of an unknown type, and puts a guest on it', async () => {
    expect((await homelab.run('storage list')).stdout).to.match(/crystal +.*crystalfs/)
    await homelab.run('lxc create cache debian-12 --storage crystal')
    expect((await homelab.run('lxc config show cache')).stdout).to.contain('crystal:')
  })

  it('leaves unknown options and content types of a storage to the server', async () => {
    await homelab.run('storage set nas novel-option=on --content backup,crystals --dry-run')
    expect((await homelab.run('storage set nas --content bakup', {exitCode: 2})).stderr).to.contain(
      'Did you mean "backup"?',
    )
  })

  it('audits the backups', async () => {
    await homelab.run('backup audit scratch', {exitCode: 10})
    await homelab.run('job create scratch --storage nas --schedule 02:00')
    await homelab.run('backup run scratch --storage nas')
    await homelab.run('backup audit scratch')
  })

  for (const guest of ['scratch', 'dns']) {
    it(`tests a backup of ${guest}, and names the key that it removed`, async () => {
      await homelab.run(`backup run ${guest} --storage nas`)
      expect((await homelab.run(`backup test ${guest} --yes --json`)).stdout).to.contain(NEW_KEY)
    })
  }

  it('finds no difference after an export', async () => {
    const files = path.join(homelab.folder.path, 'cluster')
    await homelab.run(`export --to ${files}`)
    await homelab.run(`diff -f ${files}`)
  })

  it('unsets a field, and removes a key that it does not know', async () => {
    await homelab.run('group create ops --comment temporary')
    await homelab.run('group set ops --unset comment')
    expect((await homelab.run('group show ops')).stdout).not.to.contain('temporary')
    await homelab.run(`vm config set scratch --delete ${NEW_KEY}`)
    expect((await homelab.run('vm config show scratch')).stdout).not.to.contain(NEW_KEY)
  })

  for (const [line, meant] of [
    ['vm config set scratch memroy=1024', 'memory'],
    ['vm create web --empty --set memroy=1024', 'memory'],
    ['proxmox storage set nas prune-bakups=keep-last=1', 'prune-backups'],
    ['vm create web --empty --os-type win111', 'win11'],
    ['proxmox api put /nodes/pve1/config -d descripton=x', 'description'],
  ] as const) {
    it(`lets the server refuse "${line}", and suggests ${meant}`, async () => {
      const {stderr} = await homelab.run(line, {exitCode: 2})
      expect(stderr).to.contain(`Did you mean "${meant}"?`)
      expect(homelab.cluster.requests.some(({method}) => method !== 'GET')).to.equal(true)
    })
  }

  it('warns about a typo that the server never sees', async () => {
    expect((await homelab.run('vm config set scratch --delete memroy')).stderr).to.contain('Did you mean memory?')
  })

  it('never sends a parameter of the request as a key', async () => {
    await homelab.run('vm create web --empty --set force=1', {exitCode: 2})
    expect(homelab.cluster.requests.filter(({method}) => method !== 'GET')).to.deep.equal([])
  })
})
