import {expect} from 'chai'
import {reportFailure} from '../../../../src/cli/output/report.js'
import {processRuntime} from '../../../../src/cli/process/runtime.js'
import {RequestError, type NotConnectedReason} from '../../../../src/proxmox/request-error.js'
import {failureFromRequest} from '../../../../src/repositories/failure-from-request.js'

describe('the hint about the Local Network permission', () => {
  async function printed(platform: NodeJS.Platform, reason: NotConnectedReason): Promise<string> {
    const attempts = [{endpoint: 'https://pve1.lan:8006', reason}]
    const error = new RequestError({kind: 'not-connected', reason, attempts}, {method: 'get', path: '/version'})
    let text = ''
    const stderr = {isTTY: false, write: (data: unknown) => void (text += String(data))}
    await reportFailure(failureFromRequest(error, {what: 'connect'}), {...processRuntime(), platform, stderr}, false)
    return text
  }

  it('only a host without a route, and only on macOS, suggests the Local Network permission', async () => {
    expect(await printed('darwin', 'unreachable')).to.contain('Local Network')
    expect(await printed('darwin', 'refused')).not.to.contain('Local Network')
    expect(await printed('linux', 'unreachable')).not.to.contain('Local Network')
  })
})
