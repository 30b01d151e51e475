import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import {listNodes, modifiedFiles} from '../../../../../src/autopilot/destinations/restic/file-list.js'
import type {Restic} from '../../../../../src/autopilot/destinations/restic/restic.js'
import {expectErr, expectOk} from '../../../../helpers/result.js'

function printing(...lines: readonly string[]): Restic {
  const run = (_args: unknown, {onLine}: {onLine: (line: string) => void}) => {
    for (const line of lines) onLine(line)
    return okAsync('')
  }

  return {run} as unknown as Restic
}

describe("restic's lists of files", () => {
  it('unknown output of restic ls is not taken for an empty backup', async () => {
    expectErr(await listNodes(printing('/etc/hosts'), 'a', () => {}))
    expectErr(await listNodes(printing('{"path":"/a","type":"file"}', '{"path":["b"]}'), 'a', () => {}))
  })

  it('unknown output of restic diff is not taken for unchanged files', async () => {
    expectErr(await modifiedFiles(printing('M    /etc/hosts'), 'a', 'b'))
    expect(expectOk(await modifiedFiles(printing('{"message_type":"statistics"}'), 'a', 'b')).size).to.equal(0)
  })
})
