import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import sinon from 'sinon'
import type {Destination} from '../../../../src/autopilot/core/drivers/destination.js'
import {archiveFolder} from '../../../../src/autopilot/destinations/archive/destination.js'
import {BuiltInDrivers} from '../../../../src/autopilot/destinations/drivers.js'
import type {DestinationKind} from '../../../../src/autopilot/destinations/kind.js'
import {proxmoxStorage} from '../../../../src/autopilot/destinations/proxmox/destination.js'
import {resticRepository} from '../../../../src/autopilot/destinations/restic/destination.js'
import {JobLab} from '../../../helpers/autopilot/job-lab.js'
import {expectOk} from '../../../helpers/result.js'

const KINDS: [string, DestinationKind][] = [
  ['folder', archiveFolder],
  ['restic repository', resticRepository],
  ['Proxmox storage', proxmoxStorage],
]

describe('the driver of a paused destination', () => {
  afterEach(() => sinon.restore())

  for (const [name, kind] of KINDS) {
    it(`lists a paused ${name}, but neither stores nor deletes anything`, async () => {
      const lab = await JobLab.create()
      lab.addCopies({isPaused: true})
      const writable: Destination = {
        ...lab.usb.destination('db'),
        reclaim: () => okAsync(),
        deletionProbe: {run: () => okAsync({isRefused: true})},
      }
      for (const [, other] of KINDS) sinon.stub(other, 'matches').returns(other === kind)

      sinon.stub(kind, 'open').returns(okAsync(writable))
      const destination = expectOk(await new BuiltInDrivers(lab.autopilot).destination(lab.target('db@usb')))
      expectOk(await destination.list({known: []}))
      expect(await destination.begin({run: 'run', time: 0}, {isResumed: false})).to.have.nested.property(
        'error.kind',
        'refused',
      )
      expect(await destination.delete([])).to.have.nested.property('error.kind', 'refused')
      expect(destination).not.to.have.any.keys('reclaim', 'deletionProbe')
    })
  }
})
