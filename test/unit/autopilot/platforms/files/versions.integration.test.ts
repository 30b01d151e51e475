import fs from 'node:fs'
import {expect} from 'chai'
import {ok} from 'neverthrow'
import type {RestoreJob} from '../../../../../src/autopilot/backup/restore-job.js'
import {runRestore} from '../../../../../src/autopilot/backup/restore.js'
import {planRestoreAction} from '../../../../../src/autopilot/cli/restore-action.js'
import {findVersions} from '../../../../../src/autopilot/platforms/files/versions.js'
import {FileLab} from '../../../../helpers/autopilot/file-lab.js'
import {plain} from '../../../../helpers/cli/plain.js'
import {expectOk} from '../../../../helpers/result.js'

describe('versions of one file', () => {
  let lab: FileLab
  let letter: string
  let ids: string[]

  beforeEach(async () => {
    lab = await FileLab.create()
    lab.backup = {compression: 'gzip'}
    letter = lab.at('source', 'letter')
    ids = []
    for (const text of ['draft', 'final', '', '']) {
      lab.write('letter', text)
      lab.write('other', `before backup ${ids.length}`)
      ids.push(expectOk(await lab.backUp()).backup)
    }
  })
  afterEach(() => lab.remove())

  it('each version is listed once, and the dashboard restores only the chosen file', async () => {
    const autopilot = lab.open()
    const {versions} = expectOk(await findVersions(autopilot, lab.service, letter))
    expect(versions.map(({backup, sizeBytes}) => [backup.id, sizeBytes])).to.deep.equal([
      [ids[3], 0],
      [ids[1], 5],
      [ids[0], 5],
    ])

    const orders: RestoreJob[] = []
    const engine = {
      home: lab.home,
      restore: (_: unknown, order: RestoreJob) => ok(String(orders.push(order))),
    }
    const plan = expectOk(
      await planRestoreAction(autopilot, engine, lab.service, {backup: ids[1]!, path0: letter}, true),
    )
    await plan.begin()
    await runRestore(autopilot, lab.service, orders[0]!)
    const contents = [letter, lab.at('source', 'other')].map((file) => fs.readFileSync(file, 'utf8'))
    expect(contents).to.deep.equal(['final', 'before backup 3'])
  })

  it('a restore that changes nothing names the newest backup in which the file differs', async () => {
    const restored = expectOk(await lab.restorePath('letter'))
    expect(restored).to.include({unchanged: true})
    expect(plain(restored))
      .property('summary')
      .to.contain(`--in-place --backup ${ids[1]} --path ${letter}`)
      .and.not.contain('restored')
  })
})
