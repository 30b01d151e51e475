import {expect} from 'chai'
import {affectedBy, affectedTranscripts} from '../../scripts/test/affected.mjs'

describe('the files that npm run check selects', () => {
  it('a service selects its unit test, and the commands that use it through other files', () => {
    const {dependents, tests} = affectedBy(['src/services/create/submit.ts'])
    expect(dependents).to.include('src/commands/proxmox/vm/create.ts').and.not.include('src/domain/failure.ts')
    expect(tests).to.include('test/unit/services/create/submit.test.ts')
    expect(tests).not.to.include('test/unit/domain/text/size.test.ts')
  })

  it('a command selects the test of all commands', () => {
    expect(affectedBy(['src/commands/proxmox/pool/list.ts']).tests).to.include(
      'test/integration/cli/every-command.test.ts',
    )
  })

  for (const [file, transcripts] of [
    ['src/commands/proxmox/snapshot/create.ts', ['snapshot']],
    ['src/commands/proxmox/vm/migrate.ts', ['node']],
    ['src/commands/proxmox/task/wait.ts', ['options', 'task']],
    ['src/services/snapshot/create.ts', ['snapshot']],
    ['src/domain/guest-config/config.ts', ['config']],
    ['src/repositories/guest/snapshots.ts', ['guest', 'power', 'snapshot']],
    ['src/autopilot/backup/scan.ts', ['autopilot']],
    ['test/integration/transcripts/job.txt', ['job']],
    ['test/integration/transcripts/denied.txt', []],
    ['docs/guides/backup/setup.md', []],
  ] as const) {
    it(`${file} selects the transcripts of its topic`, () => {
      expect(affectedTranscripts([file])).to.deep.equal(transcripts)
    })
  }

  it('a changed test selects itself, unless it needs real programs', () => {
    const test = 'test/integration/cli/help.test.ts'
    expect(affectedBy([test, 'test/system/fire.test.ts', 'README.md']).tests).to.deep.equal([test])
  })
})
