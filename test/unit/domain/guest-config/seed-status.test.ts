import {expect} from 'chai'
import {errorsInResult, errorsOnConsole} from '../../../../src/domain/guest-config/seed-status.js'

const line = (status: string) => `homelab: first boot: ${status}\n`
const result = (...errors: string[]) => JSON.stringify({v1: {datasource: 'DataSourceNoCloud', errors}})

describe('the status of a seed image', () => {
  it('uses the last status on the console, also behind a login prompt', () => {
    expect(errorsOnConsole(`${line('running')}web login: ${line('done')}`)).to.deep.equal([])
    expect(errorsOnConsole(line('done') + line('running'))).to.equal(undefined)
  })

  it('does not take a status that an error quotes for the result', () => {
    expect(errorsInResult(line('failed') + result(line('done')))).to.deep.equal([line('done')])
  })

  it('reports a failed status whose details list no error', () => {
    expect(errorsInResult(line('failed') + result())).to.have.length(1)
  })

  it('reports the reason of a failed clean-up', () => {
    expect(errorsInResult(`${line('cleanup-failed')}rm: read-only\n`)?.[0]).to.contain('host keys: rm: read-only')
  })

  it('does not accept a success of cloud-init without a status', () => {
    expect(errorsInResult(result())?.[0]).to.contain('did not run the scripts')
  })
})
