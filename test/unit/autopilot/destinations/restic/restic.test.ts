import fs from 'node:fs'
import {expect} from 'chai'
import {Programs} from '../../../../../src/autopilot/core/programs/program.js'
import {lockText, resticReports} from '../../../../../src/autopilot/core/programs/restic-messages.js'
import {drain} from '../../../../../src/autopilot/core/programs/streams.js'
import {Restic} from '../../../../../src/autopilot/destinations/restic/restic.js'
import {ConfigFolder} from '../../../../helpers/cli/config-folder.js'
import {expectErr, expectOk} from '../../../../helpers/result.js'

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
      name: '/mnt/repo',
      login: {},
      programs: new Programs({PATH: folder.path, OUTPUT: stderr}),
      clock: {now: () => 0, async sleep() {}},
      isImmutable: false,
      canLock: async () => true,
      explain: (failed) => failed,
      onLocked() {},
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

describe('restic in a locked repository', () => {
  const lockedBy = (host: string): string =>
    [
      `Fatal: unable to create lock in backend: repository is already locked by PID 71 on ${host} by root (UID 0, GID 0)`,
      'lock was created at 2026-01-31 03:30:00 (17m3.52s ago)',
      'storage ID 29502981',
      'the `unlock` command can be used to remove stale locks',
    ].join('\n')

  let folder: ConfigFolder
  beforeEach(() => (folder = new ConfigFolder()))
  afterEach(() => folder.remove())

  it('backs off to one try a minute, seldom unlocks, names the lock once, and gives up after two hours', async () => {
    const script = '#!/bin/sh\necho "$1" >>"$0.log"\n[ "$1" = unlock ] && exit\nprintf %s "$OUTPUT" >&2\nexit 1\n'
    folder.write('restic', script, 0o755)
    const pauses: number[] = []
    const locks: string[] = []
    const restic = new Restic({
      name: '/mnt/repo',
      login: {},
      programs: new Programs({PATH: folder.path, OUTPUT: lockedBy('nas')}),
      clock: {now: () => 0, sleep: async (ms) => void pauses.push(ms / 1000)},
      isImmutable: false,
      canLock: async () => true,
      explain: (failed) => failed,
      onLocked: (lock) => void locks.push(lock),
    })

    expect(expectErr(await restic.run(['check'])).message).to.contain('`unlock` command')

    expect(pauses.slice(0, 7)).to.deep.equal([2, 4, 8, 16, 32, 60, 60])
    expect(pauses.reduce((sum, seconds) => sum + seconds)).to.equal(7200)
    const commands = fs.readFileSync(`${folder.path}/restic.log`, 'utf8')
    expect(commands).to.match(/^check\nunlock\ncheck\ncheck\n/)
    expect(commands.match(/unlock/g)).to.have.length(24)
    expect(locks).to.deep.equal(['the lock of process 71 on nas, created 17m3s ago'])
  }).timeout(30_000)

  describe('with a broken lock file', () => {
    /** The stderr of restic 0.18.1. */
    const BROKEN = [
      'Fatal: invalid lock file: LoadRaw(<lock/d8c9f2728a>): invalid data returned',
      '',
      'the `unlock --remove-all` command can be used to remove invalid locks. Make sure that no other restic process is accessing the repository when running the command',
    ].join('\n')

    function open(): Restic {
      const script = '#!/bin/sh\necho "$*" >>"$0.log"\n[ "$1" = --no-lock ] && exit\nprintf %s "$OUTPUT" >&2\nexit 1\n'
      folder.write('restic', script, 0o755)
      return new Restic({
        name: '/mnt/repo',
        login: {},
        programs: new Programs({PATH: folder.path, OUTPUT: BROKEN}),
        clock: {now: () => 0, async sleep() {}},
        isImmutable: false,
        canLock: async () => true,
        explain: (failed) => failed,
        onLocked() {},
      })
    }

    it('reads continue without a lock, and only the first one tries to take it', async () => {
      const restic = open()
      expect(expectOk(await restic.pipe(['dump'], drain)).failure).to.equal(undefined)
      expectOk(await restic.run(['restore']))
      const commands = fs.readFileSync(`${folder.path}/restic.log`, 'utf8')
      expect(commands).to.equal('dump\n--no-lock dump\n--no-lock restore\n')
    })

    for (const command of ['backup', 'copy', 'forget', 'prune']) {
      it(`restic ${command} fails with the remedy, in words that do not suggest damaged data`, async () => {
        const {message} = expectErr(await open().run([command]))
        expect(message).to.contain('restic unlock --remove-all')
        expect(resticReports(message, 'unreadable')).to.equal(false)
      })
    }
  })

  it("a lock's host name is not repeated if it has a terminal sequence", () => {
    expect(lockText(lockedBy('\u001B[2Jnas'))).to.equal('the lock of another process, created 17m3s ago')
  })
})
