import {expect} from 'chai'
import {restoreQuestions} from '../../../../src/cli/backup/restore-questions.js'
import type {Answers} from '../../../../src/cli/terminal/questions.js'
import type {Backup} from '../../../../src/domain/backup/backup.js'

const backup = (volume: string, time: string, guest?: string): Backup => ({
  volume,
  time,
  vmid: guest === undefined ? 101 : 100,
  type: 'qemu',
  protected: false,
  storage: 'nas',
  node: 'pve1',
  shared: true,
  ...(guest !== undefined && {guest}),
})
const BACKUPS = [
  backup('old', '2026-01-01T00:00:00Z', 'db'),
  backup('new', '2026-01-02T00:00:00Z', 'db'),
  backup('gone', '2025-01-01T00:00:00Z'),
]
const IN_USE = new Set([100])

describe('the restore prompts', () => {
  const questions = restoreQuestions(BACKUPS, undefined, false, IN_USE)
  const questionFor = (key: string) => questions.find((question) => question.key === key)
  const choices = async (key: string, answers: Answers = {}) => (await questionFor(key)?.choices?.(answers)) ?? []

  it('the restore prompts offer the newest backup first', async () => {
    expect((await choices('backup')).map(({value}) => value)).to.deep.equal(['new', 'old', 'gone'])
  })

  it('the prompts offer a restore in place only if the guest exists, and stop it first', async () => {
    const ways = async (volume: string) => (await choices('?way', {backup: [volume]})).map(({value}) => value)
    expect(await ways('new')).to.deep.equal(['copy', 'in-place'])
    expect(await ways('gone')).to.deep.equal(['return', 'copy'])
    for (const flag of ['--in-place', '--stop']) {
      expect(questionFor(flag)?.follows?.({'?way': ['in-place']})).to.deep.equal(['yes'])
      expect(questionFor(flag)?.follows?.({'?way': ['copy']})).to.deep.equal([])
    }
  })

  it('the prompts ask for a new name only for a clone, and skip given flags', () => {
    expect([
      questionFor('--as')?.when?.({'?way': ['copy']}),
      questionFor('--as')?.when?.({'?way': ['in-place']}),
    ]).to.deep.equal([true, false])
    expect(restoreQuestions(BACKUPS, BACKUPS[1], true, IN_USE)).to.deep.equal([])
    const named = restoreQuestions(BACKUPS, BACKUPS[1], false, IN_USE)
    expect(named.map(({key}) => key)).to.not.include('backup')
    expect(named.find(({key}) => key === '--as')?.check?.('db', {})).to.equal('this is the name of the original')
  })
})
