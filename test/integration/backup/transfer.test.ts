import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import sinon from 'sinon'
import {volumeFileName} from '../../../src/domain/backup/archive.js'
import {withUploadMark} from '../../../src/domain/backup/upload-mark.js'
import {BackupInventoryService} from '../../../src/services/backup/find.js'
import {volumeKey} from '../../../src/simulator/kernel/state.js'
import {useHomelab} from '../../helpers/fixture.js'
import {startCluster} from '../../helpers/proxmox/cluster.js'

describe('backup download and upload', () => {
  const homelab = useHomelab({shared: true, defaults: () => ({cwd: folder, stdin: 'password'})})
  let folder: string
  let name: string
  const at = (file: string) => path.join(folder, file)
  const read = (file: string) => fs.readFileSync(at(file), 'utf8')

  beforeEach(async () => {
    folder = fs.mkdtempSync(path.join(homelab.folder.path, 'transfer-'))
    name = volumeFileName((await homelab.json("backup run dns --storage nas --notes 'é\nsecond'")).volume)
  })
  afterEach(async () => {
    sinon.restore()
    await homelab.cluster.simulator.reset()
  })

  it('keeps the guest, the time and the notes on a round trip, and repeats an upload on the same storage', async () => {
    const {createdAt} = await homelab.json('backup show dns')
    const {sha256} = await homelab.json('backup download dns')
    await homelab.cluster.simulator.reset()
    const {volume} = await homelab.json(`backup upload ${name} --storage local --node pve2`)
    expect(await homelab.json(`backup upload ${name}`)).to.include({changed: false, node: 'pve2', sha256, volume})
    const notes = withUploadMark('é\nsecond')
    expect(await homelab.json(`backup show ${volume}`)).to.include({createdAt, notes, protected: true})
    await homelab.json(`backup restore ${volume} --as moved --yes`)
    expect(await homelab.json(`backup download ${volume} --to new/folder`)).to.include({sha256})
    expect(read(`new/folder/${name}.notes`)).to.equal('é\nsecond')
    expect((await homelab.json(`backup upload ${name} --storage local --node pve1`)).next).to.contain(
      '--backup-node pve1',
    )
  })

  it("names --storage if the new server lacks the storage of the guest's disks", async () => {
    await homelab.json('backup download dns')
    const target = await startCluster({fixture: 'empty'})
    try {
      const {env} = target
      const {volume} = await homelab.json(`backup upload ${at(name)}`, {env})
      const restore = `backup restore ${volume} --keep-identity --yes`
      expect((await homelab.run(restore, {env, exitCode: 8})).stderr).to.contain('with --storage')
      await homelab.run(`${restore} --storage data`, {env})
    } finally {
      await target.stop()
    }
  })

  it('never overwrites a file or a backup with other content', async () => {
    const {sizeBytes} = await homelab.json('backup download dns')
    for (const content of ['x', 'x'.repeat(sizeBytes)]) {
      fs.writeFileSync(at(name), content)
      await homelab.json('backup download dns', {exitCode: 6})
      await homelab.json(`backup upload ${name}`, {exitCode: 6})
      expect(read(name)).to.equal(content)
    }
  })

  it('keeps local notes, and does not mark the original backup', async () => {
    fs.writeFileSync(at(`${name}.notes`), 'mine')
    expect((await homelab.run('backup download dns --json')).stderr).to.contain('other notes')
    expect(read(`${name}.notes`)).to.equal('mine')
    expect((await homelab.run(`backup upload ${name} --json`)).stderr).to.contain('without the mark')
    expect(await homelab.json('backup show dns')).to.include({notes: 'é\nsecond', protected: false})
  })

  it('does not upload a file that the notes link to', async () => {
    await homelab.json('backup download dns')
    fs.writeFileSync(at('key'), 'private')
    fs.rmSync(at(`${name}.notes`))
    fs.symlinkSync(at('key'), at(`${name}.notes`))
    expect((await homelab.json(`backup upload ${name} --storage local`, {exitCode: 8})).error.message).to.contain(
      'is a link',
    )
  })

  it('deletes a partial download with wrong data', async () => {
    for (const content of ['x', 'x'.repeat(100_000)]) {
      fs.writeFileSync(at(`${name}.part`), content)
      await homelab.json('backup download dns', {exitCode: 10})
      expect(fs.readdirSync(folder)).to.deep.equal([])
    }
  })

  it('makes a continued download private', async () => {
    fs.writeFileSync(at(`${name}.part`), '', {mode: 0o644})
    await homelab.json('backup download dns')
    expect(fs.statSync(at(name)).mode & 0o777).to.equal(0o600)
  })

  it('does not download through a link', async () => {
    fs.writeFileSync(at('victim'), '')
    for (const link of [fs.symlinkSync, fs.linkSync]) {
      link(at('victim'), at(`${name}.part`))
      await homelab.json('backup download dns', {exitCode: 2})
      expect(read('victim')).to.equal('')
      fs.rmSync(at(`${name}.part`))
    }
  })

  it('refuses a name from the server that is a path or a dotfile', async () => {
    const backup = await homelab.json('backup show dns')
    const find = sinon.stub(BackupInventoryService.prototype, 'find')
    for (const hostile of ['.bashrc', 'vzdump-/../../a.tar', 'vzdump-\\..\\a.tar']) {
      find.returns(okAsync({...backup, volume: `nas:backup/${hostile}`}))
      await homelab.json('backup download dns', {exitCode: 8})
    }
  })

  it('checks the free space on both sides first', async () => {
    sinon.stub(fs, 'statfsSync').returns({bavail: 1, blocks: 9, bsize: 100} as fs.StatsFs)
    expect((await homelab.json('backup download dns --to new --dry-run', {exitCode: 8})).error.code).to.equal(
      'no-capacity',
    )
    const other = name.replace('-200-', '-300-')
    fs.writeFileSync(at(other), 'data')
    homelab.cluster.simulator.world.store
      .of('volumes')
      .update(volumeKey({volid: `nas:backup/${name}`}), {used: 2 ** 50})
    expect((await homelab.json(`backup upload ${other} --storage nas --dry-run`, {exitCode: 8})).error.code).to.equal(
      'no-capacity',
    )
  })

  it('explains how to share a Proxmox Backup Server instead', async () => {
    await homelab.json('backup download dns')
    const login = '--username root@pam --password-stdin --trusted-certificate'
    await homelab.json(`storage add pbs pbs --server 192.0.2.8 --datastore main ${login}`)
    const {volume} = await homelab.json('backup run dns --storage pbs')
    for (const line of [`backup download ${volume}`, `backup upload ${name} --storage pbs`]) {
      expect((await homelab.json(line, {exitCode: 8})).error.hint).to.contain('storage add pbs')
    }
  })
})
