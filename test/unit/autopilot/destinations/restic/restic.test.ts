import fs from 'node:fs'
import {expect} from 'chai'
import {Programs} from '../../../../../src/autopilot/core/programs/program.js'
import {Restic} from '../../../../../src/autopilot/destinations/restic/restic.js'
import {ConfigFolder} from '../../../../helpers/cli/config-folder.js'
import {expectErr} from '../../../../helpers/result.js'

/** The stderr of restic 0.19.1. Each recording starts with `=== COMMAND: DAMAGE`. */
const RECORDED = fs.readFileSync(new URL('damage-0.19.txt', import.meta.url), 'utf8')

const CAUSES: Readonly<Record<string, RegExp>> = {
  'a missing pack': /29502981.*(?:does not exist|no such file)/,
  'a truncated pack': /29502981.*(?:unexpected file size|too short)/,
  'damaged file data': /<data\/ccbccba2>.*ciphertext verification failed/,
  'a damaged tree': /<tree\/842e7c4f>.*ciphertext verification failed/,
  'a damaged index': /<index\/737f139cdb>.*invalid data/,
  'a missing index': /47198fdb.*not found in repository/,
  'a damaged snapshot': /<snapshot\/b15074537a>.*invalid data/,
}

describe('the failure of restic in a damaged repository', () => {
  let folder: ConfigFolder
  beforeEach(() => {
    folder = new ConfigFolder()
    folder.write('restic', '#!/bin/sh\nprintf %s "$OUTPUT" >&2\nexit 1\n', 0o755)
  })
  afterEach(() => folder.remove())

  async function messageOf(command: string, stderr: string): Promise<string> {
    const restic = new Restic({
      login: {},
      programs: new Programs({PATH: folder.path, OUTPUT: stderr}),
      clock: {now: () => 0, async sleep() {}},
      isImmutable: false,
      canLock: async () => true,
      explain: (failed) => failed,
    })
    return expectErr(await restic.run([command])).message
  }

  for (const [, command, damage, stderr] of RECORDED.matchAll(/^=== (\w+): (.*)\n([^=]*)/gm)) {
    it(`names ${damage} as the cause of a failed ${command}, without restic's advice`, async () => {
      const message = await messageOf(command!, stderr!)
      expect(message).to.match(CAUSES[damage!]!)
      expect(message).not.to.contain('restic repair')
    })
  }

  it("omits restic's repair commands after an unknown kind of damage", async () => {
    const [advice] = /^The repository contains damaged[^=]*/m.exec(RECORDED)!
    const message = await messageOf('check', `a new kind of error\n\n${advice}`)
    expect(message).to.contain('damaged pack files').and.not.contain('restic repair')
  })
})
