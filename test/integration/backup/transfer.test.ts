import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import sinon from 'sinon'
import {nameOf} from '../../../src/domain/backup/archive.js'
import {withUploadMark} from '../../../src/domain/backup/upload-mark.js'
import {BackupInventoryService} from '../../../src/services/backup/find.js'
import {volumeKey} from '../../../src/simulator/kernel/state.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

describe('backup download and upload', () => {
  let cluster: TestCluster
  let folder: string
  let name: string
  const at = (file: string) => path.join(folder, file)
  const read = (file: string) => fs.readFileSync(at(file), 'utf8')
  async function run(exitCode: number, line: string) {
    const outcome = await cluster.run([...line.split(' '), '--json'], {cwd: folder, stdin: 'password'})
    expect(outcome.exitCode, outcome.stdout + outcome.stderr).to.equal(exitCode)
    return {...outcome.json(), stderr: outcome.stderr}
  }

  before(async () => {
    cluster = await startCluster()
  })
  beforeEach(async () => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-transfer-'))
    name = nameOf((await run(0, 'backup run dns --storage nas --notes é\nsecond')).volume)
  })
  afterEach(async () => {
    sinon.restore()
    fs.rmSync(folder, {recursive: true})
    await cluster.simulator.reset()
  })
  after(() => cluster.stop())

  it('keeps the guest, the time and the notes on a round trip, and repeats an upload on the same storage', async () => {
    const {createdAt} = await run(0, 'backup show dns')
    const {sha256} = await run(0, 'backup download dns')
    await cluster.simulator.reset()
    const {volume} = await run(0, `backup upload ${name} --storage local --node pve2`)
    expect(await run(0, `backup upload ${name}`)).to.include({changed: false, node: 'pve2', sha256, volume})
    const notes = withUploadMark('é\nsecond')
    expect(await run(0, `backup show ${volume}`)).to.include({createdAt, notes, protected: true})
    await run(0, `backup restore ${volume} --as moved --yes`)
    expect(await run(0, `backup download ${volume} --to new/folder`)).to.include({sha256})
    expect(read(`new/folder/${name}.notes`)).to.equal('é\nsecond')
    expect((await run(0, `backup upload ${name} --storage local --node pve1`)).next).to.contain('--backup-node pve1')
  })

  it("names --storage if the new server lacks the storage of the guest's disks", async () => {
    await run(0, 'backup download dns')
    const target = await startCluster({fixture: 'empty'})
    try {
      const {volume} = (await target.run(['backup', 'upload', at(name), '--json'])).json()
      const restore = ['backup', 'restore', volume, '--keep-identity', '--yes']
      expect((await target.run(restore)).stderr).to.contain('with --storage')
      expect((await target.run([...restore, '--storage', 'data'])).exitCode).to.equal(0)
    } finally {
      await target.stop()
    }
  })

  it('never overwrites a file or a backup with other content', async () => {
    const {sizeBytes} = await run(0, 'backup download dns')
    for (const content of ['x', 'x'.repeat(sizeBytes)]) {
      fs.writeFileSync(at(name), content)
      await run(6, 'backup download dns')
      await run(6, `backup upload ${name}`)
      expect(read(name)).to.equal(content)
    }
  })

  it('keeps local notes, and does not mark the original backup', async () => {
    fs.writeFileSync(at(`${name}.notes`), 'mine')
    expect((await run(0, 'backup download dns')).stderr).to.contain('other notes')
    expect(read(`${name}.notes`)).to.equal('mine')
    expect((await run(0, `backup upload ${name}`)).stderr).to.contain('without the mark')
    expect(await run(0, 'backup show dns')).to.include({notes: 'é\nsecond', protected: false})
  })

  it('does not upload a file that the notes link to', async () => {
    await run(0, 'backup download dns')
    fs.writeFileSync(at('key'), 'private')
    fs.rmSync(at(`${name}.notes`))
    fs.symlinkSync(at('key'), at(`${name}.notes`))
    expect((await run(8, `backup upload ${name} --storage local`)).error.message).to.contain('is a link')
  })

  it('deletes a partial download with wrong data', async () => {
    for (const content of ['x', 'x'.repeat(100_000)]) {
      fs.writeFileSync(at(`${name}.part`), content)
      await run(10, 'backup download dns')
      expect(fs.readdirSync(folder)).to.deep.equal([])
    }
  })

  it('makes a continued download private', async () => {
    fs.writeFileSync(at(`${name}.part`), '', {mode: 0o644})
    await run(0, 'backup download dns')
    expect(fs.statSync(at(name)).mode & 0o777).to.equal(0o600)
  })

  it('does not download through a link', async () => {
    fs.writeFileSync(at('victim'), '')
    for (const link of [fs.symlinkSync, fs.linkSync]) {
      link(at('victim'), at(`${name}.part`))
      await run(2, 'backup download dns')
      expect(read('victim')).to.equal('')
      fs.rmSync(at(`${name}.part`))
    }
  })

  it('refuses a name from the server that is a path or a dotfile', async () => {
    const backup = await run(0, 'backup show dns')
    const find = sinon.stub(BackupInventoryService.prototype, 'find')
    for (const hostile of ['.bashrc', 'vzdump-/../../a.tar', 'vzdump-\\..\\a.tar']) {
      find.returns(okAsync({...backup, volume: `nas:backup/${hostile}`}))
      await run(8, 'backup download dns')
    }
  })

  it('checks the free space on both sides first', async () => {
    sinon.stub(fs, 'statfsSync').returns({bavail: 1, blocks: 9, bsize: 100} as fs.StatsFs)
    expect((await run(8, 'backup download dns --to new --dry-run')).error.code).to.equal('no-capacity')
    const other = name.replace('-200-', '-300-')
    fs.writeFileSync(at(other), 'data')
    cluster.simulator.world.store.of('volumes').update(volumeKey({volid: `nas:backup/${name}`}), {used: 2 ** 50})
    expect((await run(8, `backup upload ${other} --storage nas --dry-run`)).error.code).to.equal('no-capacity')
  })

  it('explains how to share a Proxmox Backup Server instead', async () => {
    await run(0, 'backup download dns')
    const login = '--username root@pam --password-stdin --trusted-certificate'
    await run(0, `storage add pbs pbs --server 192.0.2.8 --datastore main ${login}`)
    const {volume} = await run(0, 'backup run dns --storage pbs')
    for (const line of [`backup download ${volume}`, `backup upload ${name} --storage pbs`]) {
      expect((await run(8, line)).error.hint).to.contain('storage add pbs')
    }
  })
})
