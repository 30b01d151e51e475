import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {
  addSecretReferences,
  buildReplicableGuest,
  buildResources,
  LAB_ENV,
  LAB_KINDS,
  LAB_SECRET,
  rawResources,
} from '../../helpers/resources/resource-lab.js'
import {ResourceFolder, writesDuring} from '../../helpers/resources/resources.js'

const AUDITOR = {HOMELAB_TOKEN_ID: 'auditor@pve!readonly', HOMELAB_TOKEN_SECRET: 'aaaaaaaa-0000-4000-8000-000000000002'}

for (const pveVersion of ['8.4', '9.3'] as const) {
  describe(`an export of the cluster-wide kinds on ${pveVersion}`, () => {
    let source: TestCluster
    let target: TestCluster
    let folder: ResourceFolder
    const files = () =>
      fs.readdirSync(folder.path, {recursive: true, encoding: 'utf8'}).filter((name) => name.endsWith('.yaml'))

    before(async () => {
      source = await startCluster({pveVersion})
      target = await startCluster({pveVersion})
      folder = new ResourceFolder(source)
      await buildResources(source)
      const {exitCode, stderr} = await folder.run(['export', '--to', 'cluster'], AUDITOR)
      expect(exitCode, stderr).to.equal(0)
      for (const name of files()) {
        if (!LAB_KINDS.includes(/^kind: (.*)/m.exec(folder.read(name))?.[1] ?? '')) {
          fs.rmSync(path.join(folder.path, name))
        }
      }
    })
    after(async () => {
      await Promise.all([source.stop(), target.stop()])
      folder.remove()
    })

    it('an export contains no secrets and no built-in roles', () => {
      const text = files()
        .map((name) => folder.read(name))
        .join('')
      expect(text).not.to.include(LAB_SECRET).and.not.to.include(Buffer.from(LAB_SECRET).toString('base64'))
      expect(text).to.include('httpProxy: http://ann:(secret)@proxy.lan:3128')
      expect(fs.readdirSync(path.join(folder.path, 'roles'))).to.have.members(['Nothing.yaml', 'Operator.yaml'])
    })

    it('an export with a read-only token equals the cluster, and applying it sends no write request', async () => {
      const {exitCode, stdout} = await folder.run(['diff', '-f', 'cluster'], AUDITOR)
      expect(exitCode, stdout).to.equal(0)
      expect(await writesDuring(source, () => folder.apply())).to.deep.equal([])
    })

    it('applying an export to another cluster gives the same raw API responses', async () => {
      await buildReplicableGuest(target)
      addSecretReferences(folder)
      folder.cluster = target
      const env = {...LAB_ENV, PATH: process.env['PATH'] ?? ''}
      const {exitCode, stderr, stdout} = await folder.run(['apply', '-f', 'cluster', '--yes'], env)
      expect(exitCode, stdout + stderr).to.equal(0)
      expect(stdout + stderr).not.to.include(LAB_SECRET)
      expect(await rawResources(target)).to.deep.equal(await rawResources(source))
      const recorded = fs.readdirSync(folder.configDir, {recursive: true, withFileTypes: true})
      expect(recorded.map(({name}) => name)).to.include('history')
      for (const file of recorded.filter((entry) => entry.isFile())) {
        expect(fs.readFileSync(path.join(file.parentPath, file.name), 'utf8')).not.to.include(LAB_SECRET)
      }
    })

    it('undo reverts an applied export, except that built-in notification entries stay marked as modified', async () => {
      const fresh = await startCluster({pveVersion})
      await buildReplicableGuest(fresh)
      const before = await rawResources(fresh).finally(() => fresh.stop())
      const {exitCode, stderr, stdout} = await folder.run(['undo', '--yes'])
      expect(exitCode, stdout + stderr).to.equal(0)
      const text = (answers: object) => JSON.stringify(answers, undefined, 1).replaceAll('modified-builtin', 'builtin')
      expect(text(await rawResources(target))).to.equal(text(before))
    })
  })
}
