import {expect} from 'chai'
import {failureOfProgram} from '../../../../../src/autopilot/core/programs/program.js'
import {mysqlFailure} from '../../../../../src/autopilot/platforms/databases/database-messages.js'

describe('mysqlFailure', () => {
  it('takes the kind from the script, and leaves no quoted row in the message or the details', () => {
    const stderr = "check-failed: cannot load the dump: ERROR 1062 (23000): Duplicate entry 'hunter2' for key 'token'"
    const failed = mysqlFailure(failureOfProgram({command: 'sh', args: []}, {code: 1, stderr, notFound: false})!)
    expect(failed.kind).to.equal('check-failed')
    expect(failed.details?.stderr).to.contain('Duplicate entry')
    expect(JSON.stringify(failed)).not.to.contain('hunter2')
  })
})
