import {expect} from 'chai'
import {
  isUploadRefused,
  lostConnectionIn,
  resticReports,
  withoutStackTrace,
} from '../../../../../src/autopilot/core/programs/restic-messages.js'
import {failure} from '../../../../../src/domain/failure.js'

function openError(cause: string, address: string): string {
  return `Fatal: unable to open config file: ${cause}\nIs there a repository at the following location?\n${address}`
}

describe("restic's error for a missing repository", () => {
  for (const cause of ['unexpected HTTP response (404)', 'Stat: b2_download_file_by_name: 404: ', 'StatusCode=404']) {
    it(`is recognized by the HTTP status in "${cause}"`, () => {
      expect(resticReports(openError(cause, 'rest:https://nas/lab'), 'no-repository')).to.equal(true)
    })
  }

  for (const address of ['s3:https://nas:34043/lab', 's3:https://nas/lab-404', 'rest:https://u404123.example.com/']) {
    it(`is not confused with a certificate error at ${address}`, () => {
      const output = openError('x509: certificate signed by unknown authority', address)
      expect(resticReports(output, 'no-repository')).to.equal(false)
    })
  }
})

describe("a lost connection in restic's errors", () => {
  const truncated = 'ReadFull(<data/1a2b>): unexpected EOF'

  it('explains a file that looks truncated', () => {
    expect(lostConnectionIn(`${truncated}\nssh command exited: exit status 255`)).to.equal('ssh command exited')
    expect(lostConnectionIn(truncated)).to.equal(undefined)
  })

  it('does not hide a pack that the server reported as missing', () => {
    expect(lostConnectionIn('Load(<data/1a2b>): file does not exist\nconnection lost')).to.equal(undefined)
  })
})

describe("restic's error for a failed upload", () => {
  const retry = (cause: string) => `Save(<data/5031a2f7c4>) returned error, retrying after 1.503s: ${cause}\n`
  const TRACE = [
    'github.com/restic/restic/internal/backend/s3.(*Backend).Save',
    '\tgithub.com/restic/restic/internal/backend/s3/s3.go:503',
    'runtime.goexit',
    '\truntime/asm_amd64.s:1594\n',
  ].join('\n')

  for (const cause of ['client.PutObject: upgrade your plan', 'Write: sftp: "Failure" (SSH_FX_FAILURE)']) {
    it(`counts as a refusal with "${cause}"`, () => {
      expect(isUploadRefused(retry(cause) + TRACE)).to.equal(true)
    })
  }

  for (const cause of ['connection lost', 'server response unexpected: 503 Service Unavailable (503)']) {
    it(`is no refusal with "${cause}", so that the uploaded data is kept`, () => {
      expect(isUploadRefused(retry(cause) + TRACE)).to.equal(false)
    })
  }

  it('loses its stack trace', () => {
    expect(withoutStackTrace(`storage cap exceeded\n${TRACE}`)).to.equal('storage cap exceeded\n')
  })
})

describe('resticReports', () => {
  it('goes by what restic has printed, whatever our own message says', () => {
    const reworded = failure('task-failed', 'cannot read it', {details: {stderr: 'ciphertext verification failed'}})
    const silent = failure('task-failed', 'the file was not found', {details: {stderr: ''}})
    expect(resticReports(reworded, 'unreadable')).to.equal(true)
    expect(resticReports(silent, 'file-gone')).to.equal(false)
  })
})
