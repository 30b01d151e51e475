import {expect} from 'chai'
import {selectFields} from '../../../../src/cli/output/fields.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

describe('--json with field names', () => {
  const status = {id: 'autopilot:status'}

  it('status refuses a field that only --lost prints', () => {
    const failed = expectErr(selectFields([{name: 'web', state: 'ok'}], ['service'], [], status))
    expect(failed.message).to.equal('--json: the result has no field "service"')
  })

  it('status --lost accepts a field of its own that no row has', () => {
    const rows = [{service: 'web', state: 'ok'}]
    expect(expectOk(selectFields(rows, ['lostParts'], [], status))).to.deep.equal([{lostParts: undefined}])
  })
})
