import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import type {Receipt} from '../../src/autopilot/core/state/catalog-records.js'
import {ResticLab, resticVersions} from '../helpers/autopilot/restic-lab.js'
import {expectErr, expectOk} from '../helpers/result.js'

for (const {minor, program} of resticVersions()) {
  describe(`reading back with restic 0.${minor}`, () => {
    let lab: ResticLab
    let folder: string
    let remote: string
    beforeEach(() => {
      lab = new ResticLab(program)
      folder = lab.create('repository')
      remote = `local:${folder}`
    })
    afterEach(() => lab.remove())

    const store = async (repository: string) => lab.store(await lab.open(repository), lab.tree)
    const backUp = async (repository: string) => expectOk(await lab.store(await lab.open(repository), lab.tree)).receipt
    const verify = async (repository: string, receipt: Receipt, depth: 'full' | 'routine') =>
      expectOk(await (await lab.open(repository)).verify(receipt, depth)).kind
    const damaged = async (repository: string) => (await lab.list(repository)).map(({damage}) => damage !== undefined)
    const filesIn = (kind: string): string[] =>
      fs
        .readdirSync(path.join(folder, kind), {recursive: true, encoding: 'utf8'})
        .filter((name) => name.length >= 64)
        .map((name) => path.join(folder, kind, name))
    const packs = (): string[] => filesIn('data').map((file) => path.basename(file))
    const fullReads = (commands: readonly string[]) => commands.filter((command) => command.endsWith('--read-data'))
    const packsRead = (commands: readonly string[]) =>
      commands.flatMap((line) => /^cat .*pack (\w+)/.exec(line)?.[1] ?? [])

    /** Returns the intact photos of a backup, and the kind of failure. */
    async function extract(repository: string, receipt: Receipt) {
      const target = fs.mkdtempSync(lab.at('out-'))
      const {snapshot} = expectOk(await (await lab.open(repository)).get(receipt, () => {}))
      const result = await snapshot!.files!.extract(target)
      const intact = fs.readdirSync(lab.source).filter((name) => {
        const file = path.join(lab.source, name)
        return fs.existsSync(target + file) && fs.readFileSync(target + file).equals(fs.readFileSync(file))
      })
      return {intact: intact.length, failure: result.isErr() ? result.error.kind : undefined}
    }

    it('a remote backup reads back only the packs that are new, also those of an interrupted run', async () => {
      await backUp(remote)
      const old = packs()
      lab.write('dog.jpg', randomBytes(1000))
      const upload = expectOk(await (await lab.open(remote)).begin({run: 'a', time: Date.now()}, {isResumed: false}))
      expectOk(await upload.write(lab.tree))
      await upload.close()
      lab.commands()
      await backUp(remote)
      const commands = lab.commands()
      expect(packsRead(commands)).to.have.members(packs().filter((id) => !old.includes(id)))
      expect(commands.filter((command) => command.includes('--read-data'))).to.deep.equal([])
      expect(commands.filter((command) => /^(?:check|stats) /.test(command))).to.have.length(1)
    })

    it('damage that a prune finds in an old pack marks the remaining backups', async () => {
      lab.write('dog.jpg', randomBytes(1000))
      lab.write('zebra.jpg', randomBytes(400_000))
      const first = await backUp(remote)
      fs.rmSync(path.join(lab.source, 'zebra.jpg'))
      await backUp(remote)
      // The order of the blobs in a pack is random, so all of them are damaged.
      const [pack] = filesIn('data').sort((a, b) => fs.statSync(b).size - fs.statSync(a).size)
      fs.chmodSync(pack!, 0o600)
      fs.writeFileSync(pack!, fs.readFileSync(pack!).fill('X', 0, 800_000))
      expectErr(await (await lab.open(remote)).delete([first]))
      expect(await damaged(remote)).to.deep.equal([true])
    })

    it('the packs that a remote prune rewrites are read back', async () => {
      lab.write('dog.jpg', randomBytes(400_000))
      const first = await backUp(remote)
      fs.rmSync(path.join(lab.source, 'dog.jpg'))
      await backUp(remote)
      const old = packs()
      lab.commands()
      expectOk(await (await lab.open(remote)).delete([first]))
      const rewritten = packs().filter((id) => !old.includes(id))
      const commands = lab.commands()
      expect(rewritten).to.not.deep.equal([])
      expect(packsRead(commands)).to.have.members(rewritten)
      expect(fullReads(commands)).to.deep.equal([])
    })

    it('a day starts one check, which reads the share that read_back allows', async () => {
      const receipt = await backUp(folder)
      const checks = async (readBack: object) => {
        lab.commands()
        for (let run = 0; run < 2; run++) {
          expectOk(await (await lab.open(folder, {readBack})).verify(receipt, 'routine'))
        }

        return lab.commands().filter((command) => command.startsWith('check'))
      }

      lab.days = 1
      expect(await checks({share: 0})).to.deep.equal(['check --verbose'])
      lab.days = 2
      expect(await checks({share: 3})).to.deep.equal(['check --verbose --read-data-subset=1/10'])
      lab.days = 3
      expect(await checks({bytes: 1e9})).to.deep.equal(['check --verbose --read-data'])
    })

    it('a new index that the server has damaged fails the backup', async () => {
      await backUp(remote)
      const old = filesIn('index')
      lab.write('dog.jpg', 'dog')
      const upload = expectOk(await (await lab.open(remote)).begin({run: 'a', time: Date.now()}, {isResumed: false}))
      expectOk(await upload.write(lab.tree))
      const index = filesIn('index').find((file) => !old.includes(file))!
      fs.chmodSync(index, 0o600)
      fs.writeFileSync(index, fs.readFileSync(index).fill('X', 40, 50))
      expectErr(await upload.commit({}))
      await upload.close()
      expect(await damaged(remote)).to.deep.equal([true, true])
    })

    it('a new pack that the server has dropped fails the backup', async () => {
      await backUp(remote)
      lab.write('dog.jpg', randomBytes(800_000))
      const upload = expectOk(await (await lab.open(remote)).begin({run: 'a', time: Date.now()}, {isResumed: false}))
      expectOk(await upload.write(lab.tree))
      fs.rmSync(filesIn('data').find((file) => fs.statSync(file).size > 700_000)!)
      expect(expectErr(await upload.commit({})).kind).to.equal('check-failed')
      await upload.close()
    })

    it('a local backup fails if another process has found its damaged data before the commit', async () => {
      const first = await backUp(folder)
      lab.write('dog.jpg', randomBytes(800_000))
      const upload = expectOk(await (await lab.open(folder)).begin({run: 'a', time: Date.now()}, {isResumed: false}))
      expectOk(await upload.write(lab.tree))
      lab.damage(folder)
      expectOk(await (await lab.open(folder)).verify(first, 'routine'))
      expect(expectErr(await upload.commit({})).kind).to.equal('check-failed')
    })

    it('a damaged remote repository keeps new backups, and is downloaded only once', async () => {
      const first = await backUp(remote)
      const undo = lab.damage(folder)
      expect(await verify(remote, first, 'full')).to.equal('damaged')
      lab.commands()
      lab.days = 1
      expect(expectErr(await store(remote)).kind).to.equal('check-failed')
      expectOk(await (await lab.open(remote)).adopt!())
      expect(await damaged(remote)).to.deep.equal([true, true])
      undo()
      expect(await verify(remote, first, 'routine')).to.equal('read')
      expect(await damaged(remote)).to.deep.equal([false, false])
      expect(fullReads(lab.commands())).to.deep.equal([])
    })

    for (const location of ['local', 'remote']) {
      it(`a damaged ${location} repository is left alone, and recovers after the printed repair steps`, async () => {
        const repository = location === 'local' ? folder : remote
        lab.write('dog.jpg', randomBytes(400_000))
        const first = await backUp(repository)
        lab.damage(folder)
        const before = filesIn('.')
        expect(await verify(repository, first, 'full')).to.equal('damaged')
        expect(String(expectErr(await store(repository)).hint)).to.contain('restic repair index')
        expectErr(await (await lab.open(repository)).delete([first]))
        expect(filesIn('.')).to.include.members(before)
        expect(await damaged(repository)).to.deep.equal([true, true])

        lab.repair(folder)
        expect(await verify(repository, first, 'routine')).to.equal('damaged')
        expect(await damaged(repository)).to.deep.equal([true, true])
        await backUp(repository)
        expect(await damaged(repository)).to.deep.equal([false, false, false])
        expect(await extract(repository, first)).to.deep.equal({intact: 2, failure: undefined})
      })
    }

    if (minor < 16) return

    it('a backup that "restic repair snapshots" has shortened stays damaged', async () => {
      await backUp(folder)
      lab.damage(folder)
      lab.repair(folder)
      lab.restic(folder, 'repair', 'snapshots', '--forget')
      const [repaired] = await lab.list(folder)
      expect(repaired).to.include({isAuthentic: false})
      expect(await verify(folder, repaired!.receipt, 'full')).to.equal('damaged')
    })
  })
}
