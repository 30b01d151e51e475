import {expect} from 'chai'
import {failureOfProgram} from '../../../../../src/autopilot/core/programs/program.js'

describe('failureOfProgram', () => {
  it('suggests an SSH test with the key and the port of the failed connection', () => {
    const host = {destination: 'root@nas', port: 2222, identityFile: '/keys/nas'}
    const failed = failureOfProgram({command: 'tar', args: [], host}, {code: 255, stderr: 'denied', notFound: false})
    expect(String(failed?.hint)).to.contain('ssh -i /keys/nas -p 2222 root@nas true')
  })
})
