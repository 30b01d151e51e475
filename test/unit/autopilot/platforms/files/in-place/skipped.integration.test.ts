import fs from 'node:fs'
import path from 'node:path'
import {DatabaseSync} from 'node:sqlite'
import {expect} from 'chai'
import {chooseBackup} from '../../../../../../src/autopilot/backup/lookup.js'
import {previewRestore} from '../../../../../../src/autopilot/backup/restore-preview.js'
import type {Failure} from '../../../../../../src/domain/failure.js'
import {FileLab} from '../../../../../helpers/autopilot/file-lab.js'
import {expectErr, expectOk} from '../../../../../helpers/result.js'

describe('a restore after a folder has left the service', () => {
  let lab: FileLab
  const at = (name: string): string => path.join(lab.source, name)
  const exist = (...names: string[]): boolean[] => names.map((name) => fs.existsSync(at(name)))

  function setFolders(...names: string[]): void {
    lab.service = {...lab.service, paths: names.map((name) => at(name))}
  }

  /** Backs up some folders, and then deletes both test files. */
  async function backUpAndLose(...names: string[]): Promise<void> {
    setFolders(...names)
    expectOk(await lab.backUp())
    for (const name of ['photos/cat', 'old/dog']) fs.rmSync(at(name))
  }

  /** Returns the results of the preview and of the restore itself. */
  async function restoreInPlace() {
    const autopilot = lab.open()
    const from = expectOk(await chooseBackup(autopilot, lab.service))
    const plan = await previewRestore(autopilot, lab.service, {from, inPlace: true}, false)
    return {plan, restored: await lab.restore(from.id)}
  }

  beforeEach(async () => {
    lab = await FileLab.create()
    for (const name of ['photos/cat', 'old/dog']) lab.write(name, name)
  })
  afterEach(() => lab.remove())

  for (const [change, before] of [
    ['removed from the list', ['photos', 'old']],
    ['narrowed to a subfolder', ['.']],
  ] as const) {
    it(`missing files come back only in the current folder, after a folder was ${change}`, async () => {
      await backUpAndLose(...before)
      setFolders('photos')

      const {problems} = expectOk(await lab.putBack())
      expect(exist('photos/cat', 'old/dog')).to.deep.equal([true, false])
      expect(problems).to.have.length(1)
      expect(String(problems[0])).to.match(/no longer part of photos.*moved_paths.*--to DIR/)
    })

    it(`a restore in place and its preview name the same problem, after a folder was ${change}`, async () => {
      await backUpAndLose(...before)
      setFolders('photos')
      lab.write('old/newer', 'newer')

      const {plan, restored} = await restoreInPlace()
      expect(exist('photos/cat', 'old/dog', 'old/newer')).to.deep.equal([true, false, true])
      const problems = expectOk(restored).problems!.map(String)
      expect(problems).to.have.length(1)
      expect(expectOk(plan).warnings.map(String)).to.include(problems[0])
    })

    it(`a file of the current folder comes back without a problem, after a folder was ${change}`, async () => {
      await backUpAndLose(...before)
      setFolders('photos')
      expect(expectOk(await lab.putBack('photos/cat'))).to.deep.include({files: 1, problems: []})
    })
  }

  it('after a move, every restore names moved_paths, and that setting brings the files back', async () => {
    await backUpAndLose('photos')
    fs.renameSync(at('photos'), at('pictures'))
    setFolders('pictures')

    const {plan, restored} = await restoreInPlace()
    for (const result of [plan, restored, await lab.putBack(), await lab.putBack('photos/cat')]) {
      const failed = expectErr<Failure>(result)
      expect([failed.kind, String(failed.hint).includes('moved_paths')]).to.deep.equal(['refused', true])
    }

    lab.service = {...lab.service, movedPaths: {[at('photos')]: at('pictures')}}
    expect(expectOk(await lab.putBack()).problems).to.deep.equal([])
    expect(exist('pictures/cat', 'photos')).to.deep.equal([true, false])
  })

  it('a database does not go back in time without the folder, but missing files still come back', async () => {
    const database = new DatabaseSync(at('photos/app.db'))
    database.exec('create table albums (name); insert into albums values (1)')
    database.close()
    await backUpAndLose('photos', 'old')
    setFolders('photos')

    const {plan, restored} = await restoreInPlace()
    expect(expectErr(restored).message).to.contain(`cannot restore ${at('photos/app.db')} without ${at('old')}`)
    expect(String(expectErr(restored).hint)).to.contain(`--path ${at('photos')}`)
    expect(expectErr(plan).message).to.equal(expectErr(restored).message)
    expect(exist('photos/cat')).to.deep.equal([false])
    expect(expectOk(await lab.putBack()).files).to.equal(1)
  })

  it('a folder that has taken the place of a link is not replaced by that link', async () => {
    fs.symlinkSync(at('old'), at('link'))
    await backUpAndLose('photos', 'link')
    fs.rmSync(at('link'))
    lab.write('link/live', 'live')

    const {restored} = await restoreInPlace()
    expect(expectOk(restored).problems).to.have.length(1)
    expect(exist('photos/cat', 'link/live', 'old/dog')).to.deep.equal([true, true, false])
  })
})
