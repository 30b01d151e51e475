import {expect} from 'chai'
import {withOwnFlags} from '../../../../../src/autopilot/platforms/proxmox/restore-guest.js'
import {failure} from '../../../../../src/domain/failure.js'
import {OTHER_STORAGE} from '../../../../../src/services/backup/plan-restore.js'
import {withSafetyCopyHint} from '../../../../../src/services/backup/restore-failures.js'

describe('hints of a failed guest restore', () => {
  const refusals = [
    ['vmid-conflict', {reason: 'vmid-taken'}],
    ['already-exists', {names: ['web']}],
    ['no-capacity', {rejected: []}],
    ['no-capacity', {field: 'vmids'}],
    ['conflict', {reason: 'address-taken'}],
    ['refused', {reason: 'storage-not-on-node'}],
  ] as const

  it('a refusal that needs a flag which the autopilot lacks points to the direct restore', () => {
    const failures = refusals.map(([kind, details]) => failure(kind, '', {details}))
    for (const failed of [...failures, failure('refused', '', {hint: OTHER_STORAGE})]) {
      expect(String(withOwnFlags(failed).hint)).to.contain('homelab proxmox backup restore --help')
    }
  })

  it('a failed restore keeps the command that restores its safety copy', () => {
    for (const [kind, details] of refusals) {
      const failed = withSafetyCopyHint(failure(kind, '', {details}), {volume: 'nas:backup/copy'} as never)
      expect(String(withOwnFlags(failed).hint)).to.contain('restore nas:backup/copy --in-place')
    }
  })

  it('a guest that was restored under another name keeps the advice to rename it', () => {
    const failed = failure('already-exists', '', {hint: 'Rename it', details: {names: ['web'], vmid: 101}})
    expect(withOwnFlags(failed)).to.equal(failed)
  })
})
