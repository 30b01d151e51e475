import {expect} from 'chai'
import {canHoldLock} from '../../../src/domain/task/locks.js'
import {parseOutcome, pollDelay, progressInLog} from '../../../src/domain/task/task.js'
import {parseUpid} from '../../../src/domain/task/upid.js'

describe('tasks', () => {
  for (const [type, id, lock, expected] of [
    ['vzdump', '101', 'backup', true],
    ['vzdump', undefined, 'backup', true],
    ['vzdump', undefined, 'snapshot', false],
    ['vzdump', '100', 'backup', false],
    ['qmclone', '9000', 'clone', true],
    ['vzclone', '9000', 'create', true],
    ['vzclone', '9000', 'backup', false],
    ['qmsnapshot', '101', 'snapshot', true],
    ['aptupdate', undefined, 'backup', false],
  ] as const) {
    it(`${type} of ${id ?? 'several'} ${expected ? 'can hold' : 'does not hold'} the lock ${lock} of 101`, () => {
      expect(canHoldLock({type, ...(id !== undefined && {id})}, 101, lock)).to.equal(expected)
    })
  }

  it('tasks have three outcomes', () => {
    expect(parseOutcome('OK')).to.equal('ok')
    expect(parseOutcome('WARNINGS: 2')).to.equal('warnings')
    for (const text of ['VM 100 already running', 'unexpected status', 'WARNINGS: x', '', 'OK then']) {
      expect(parseOutcome(text)).to.equal('failed')
    }
  })

  it('task progress is parsed from the log', () => {
    expect(progressInLog('transferred 1.0 GiB of 4.0 GiB (25.00%)')).to.equal(0.25)
    expect(progressInLog('INFO:  31% (1.2 GiB of 4.0 GiB) in 3s')).to.equal(0.31)
    expect(progressInLog('drive-scsi0: transferred 34.0 MiB of 1.0 GiB (3.32%) in 1s')).to.be.closeTo(0.0332, 1e-9)
    expect(progressInLog(' 32768K ........ ........ ........ ........  5%  104M 6s')).to.equal(0.05)
    expect(progressInLog('1024K 40%')).to.equal(0.4)
    expect(progressInLog("Formatting 'x', size=1073741824")).to.equal(undefined)
  })

  it('polls are quick at first, and then two seconds apart', () => {
    expect(pollDelay(0)).to.equal(250)
    expect(pollDelay(50)).to.equal(2000)
  })

  it('a UPID contains the node and the task type', () => {
    const upid = parseUpid('UPID:pve1:00000B39:000A4CE3:6B017633:qmclone:100:root@pam!t1:')
    expect(upid).to.include({node: 'pve1', type: 'qmclone', id: '100', user: 'root@pam!t1'})
    expect(upid?.startTime.getTime()).to.equal(0x6b_01_76_33 * 1000)
    // The third part has nine digits on a node that is up for more than 497 days.
    expect(parseUpid('UPID:pve1:00000B39:100000000:6B017633:vzdump::root@pam:')).to.include({type: 'vzdump', id: ''})
    for (const bad of [
      'UPID:pve1:00000B39:0A4CE3:6B017633:qmclone:100:root@pam:',
      'UPID:pve1:00000B39:0000A4CE30:6B017633:qmclone:100:root@pam:',
      'UPID:pve1:00000B39:000A4CE3:6B017633:qmclone:100:root@pam: ',
      'x UPID:pve1:00000B39:000A4CE3:6B017633:qmclone:100:root@pam:',
      'UPID:../x:00000B39:000A4CE3:6B017633:qmclone:100:root@pam:',
    ]) {
      expect(parseUpid(bad), bad).to.equal(undefined)
    }

    for (const bad of ['', 'UPID:pve1', 'UPID:pve1:00000B39:000A4CE3:6B017633:qmclone:100:root@pam']) {
      expect(parseUpid(bad)).to.equal(undefined)
    }
  })
})
