import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {useTerminal} from '../../helpers/terminal/terminal.js'

describe('a cluster without a storage for images', () => {
  const {cluster, open} = useTerminal()
  const run = (line: string) => cluster().run(line.split(' '))
  const content = async () => (await run('proxmox storage show local --json')).json().content
  let folder: string
  let upload: string

  before(() => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-image-'))
    fs.writeFileSync(path.join(folder, 'disk.raw'), Buffer.alloc(512))
    upload = `proxmox image upload ${path.join(folder, 'disk.raw')} --force`
  })
  after(() => fs.rmSync(folder, {recursive: true}))
  beforeEach(() => run('proxmox storage set local --content iso'))

  it('without a terminal, image commands print a command that enables the content type', async () => {
    const enable = 'proxmox storage set local --add-content import'
    for (const line of [upload, 'proxmox image download https://images.example/disk.raw']) {
      expect((await run(line)).stderr).to.include(`homelab ${enable}\n`)
    }

    await run(enable)
    expect(await run(upload)).to.include({exitCode: 0})
  })

  it('an upload to another storage does not suggest changing local', async () => {
    expect((await run(`${upload} --storage local-lvm`)).stderr).to.include('"local-lvm" (lvmthin) cannot hold')
  })

  it('after "yes", the upload enables the content type, keeps a concurrent change, and continues', async () => {
    const session = open(upload)
    await session.sees('No storage accepts')
    await run('proxmox storage set local --content iso,backup')
    session.type('y\r')
    await session.sees('EXIT=0')
    expect(await content()).to.have.members(['backup', 'import', 'iso'])
  })

  it('after "no", the storage stays unchanged', async () => {
    const session = open(upload)
    await session.sees('No storage accepts')
    session.type('n\r')
    await session.sees('To enable it')
    expect(await content()).to.deep.equal(['iso'])
  })

  it('a dry run on a terminal prints the command instead of asking', async () => {
    await open(`${upload} --dry-run`).sees('To enable it')
  })
})
