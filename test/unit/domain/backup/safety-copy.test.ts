import {expect} from 'chai'
import {isSafetyCopy, safetyCopyNotes} from '../../../../src/domain/backup/safety-copy.js'

const file = (vmid: number, type = 'qemu') => `nas:backup/vzdump-${type}-${vmid}-2026_01_02-03_04_05.vma.zst`

describe('safety copies', () => {
  it('safety copies are recognized by their notes', () => {
    for (const restored of [file(101), 'pbs:backup/vm/101/2026-01-02T03:04:05Z']) {
      const notes = safetyCopyNotes('db', restored)
      expect(isSafetyCopy(file(101), notes), restored).to.equal(true)
      expect(isSafetyCopy('pbs:backup/vm/101/2026-01-03T00:00:00Z', `${notes}\n`)).to.equal(true)
    }
  })

  it('safety copies do not count as regular backups', () => {
    const own = [
      undefined,
      'db',
      'safety copy of db',
      'safety copy of db before restoring the old one',
      `checked: ${safetyCopyNotes('db', file(101))}`,
      safetyCopyNotes('db', 'nas:backup/renamed.vma'),
      safetyCopyNotes('db', file(102)),
      safetyCopyNotes('db', file(101, 'lxc')),
    ]
    for (const notes of own) expect(isSafetyCopy(file(101), notes), notes).to.equal(false)
  })
})
