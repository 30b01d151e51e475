import {expect} from 'chai'
import {AutopilotState} from '../../../../../src/autopilot/core/state/state.js'
import {processIdentity} from '../../../../../src/config/process/identity.js'
import {memoryDatabase} from '../../../../helpers/autopilot/memory-database.js'
import {expectErr} from '../../../../helpers/result.js'

/** Above the highest process ID that Linux can assign. */
const ENDED_PROCESS = 2 ** 22 + 1

describe('the daemon record', () => {
  const [pid, startTime, bootId] = processIdentity(process.pid).split(' ')
  const staleHolders = {
    'was killed': [ENDED_PROCESS, startTime, bootId],
    'had a process ID that is now reused': [pid, '1', bootId],
    'ran before a reboot': [pid, startTime, 'earlier-boot'],
  }
  for (const [reason, stale] of Object.entries(staleHolders)) {
    it(`lets a daemon start after one that ${reason}`, async () => {
      const database = await memoryDatabase()
      database.put('daemons', {holder: stale.join(' ')})
      const daemons = new AutopilotState(database, Date.now, process.pid).daemons
      expect(daemons.find()).to.equal(undefined)
      expect(daemons.register({version: '0.1.0'}).isOk()).to.equal(true)
      expect(daemons.find()?.processId).to.equal(process.pid)
    })
  }

  it('refuses a second daemon', async () => {
    const database = await memoryDatabase()
    new AutopilotState(database, Date.now, process.ppid).daemons.register({version: '0.1.0'})
    const daemons = new AutopilotState(database, Date.now, process.pid).daemons
    const {message} = expectErr(daemons.register({version: '0.1.0'}))
    expect(message).to.contain(`process ${process.ppid}`)
  })
})
