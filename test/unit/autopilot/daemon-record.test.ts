import {expect} from 'chai'
import {AutopilotState} from '../../../src/autopilot/state/state.js'
import {memoryDatabase} from '../../helpers/memory-database.js'

/** Above the highest process id that Linux can assign. */
const ENDED_PROCESS = 2 ** 22 + 1

describe('the record of a daemon', () => {
  it('counts only while its process exists, and only for its config file', async () => {
    const database = await memoryDatabase()
    const state = new AutopilotState(database, () => 0, process.pid)
    new AutopilotState(database, () => 0, ENDED_PROCESS).addDaemon('a.yaml')
    expect(state.daemonProcess('a.yaml')).to.equal(undefined)
    state.addDaemon('b.yaml')
    expect([state.daemonProcess('a.yaml'), state.daemonProcess('b.yaml')]).to.deep.equal([undefined, process.pid])
  })
})
