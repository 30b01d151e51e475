import {expect} from 'chai'
import {errAsync, okAsync} from 'neverthrow'
import {failure} from '../../../../src/domain/failure.js'
import {BackupDownloadRepository} from '../../../../src/repositories/storage/backup-download.js'
import {BackupFileService, type FoundFile} from '../../../../src/services/backup/files.js'
import {backup} from '../../../helpers/backup/audit-facts.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectErr} from '../../../helpers/result.js'

describe('the download of a file from a backup', () => {
  it('a download stops at the listed size of its file', async () => {
    const pve = new StubPve()
    const bytes = {sent: 0, written: 0}
    pve.stub(BackupDownloadRepository).download.callsFake((_backup, _path, {onData, signal}) => {
      for (; bytes.sent < 100; bytes.sent += 4) {
        if (signal?.aborted) return errAsync(failure('interrupted', 'interrupted'))

        onData(Buffer.alloc(4))
      }

      return okAsync()
    })
    const file = {type: 'f', path: '/etc/hosts', sizeBytes: 8} as FoundFile
    const onData = (chunk: Uint8Array) => void (bytes.written += chunk.length)
    const downloaded = await new BackupFileService(pve).download(backup(), file, {onData})
    expect(bytes).to.deep.equal({sent: 12, written: 8})
    expect(expectErr(downloaded).message).to.contain('exceeds the listed size')
  })
})
