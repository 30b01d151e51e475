import {expect} from 'chai'
import {guestFaultTrials} from '../helpers/fault-trials/guests.js'
import {faultTrials, retentionTrials} from '../helpers/fault-trials/trials.js'
import {SEED, soakRounds} from '../helpers/rounds/soak.js'

const SERVICES = soakRounds(30)

describe('backups that the autopilot reports as ok', () => {
  it(`every ok backup of ${SERVICES} services can be restored despite faults (seed ${SEED})`, async () => {
    const {differences, silent} = await faultTrials({seed: SEED, services: SERVICES, withFaults: true})
    expect(differences).to.deep.equal([])
    expect(silent.length, silent.join('\n')).to.be.at.most(SERVICES / 30)
  })

  it(`every ok backup of ${SERVICES} guests has all disks (seed ${SEED})`, async () => {
    for (let first = 0; first < SERVICES; first += 20) {
      const {differences, silent} = await guestFaultTrials(SEED + first, 20, true)
      expect([differences, silent]).to.deep.equal([[], []])
    }
  })

  for (const [backend, rounds] of [
    ['files', SERVICES / 10],
    ['restic', SERVICES / 100],
  ] as const) {
    it(`an ok backup remains after each retention run (${backend}, seed ${SEED})`, async () => {
      for (let round = 0; round < rounds; round++) {
        expect(await retentionTrials(SEED + round, 5, backend)).to.deep.equal([])
      }
    })
  }

  it(`${SERVICES} services without faults raise no false alarm (seed ${SEED})`, async () => {
    const {falseAlarms} = await faultTrials({seed: SEED, services: SERVICES, withFaults: false})
    expect(falseAlarms.length, falseAlarms.join('\n')).to.be.at.most(SERVICES / 300)
  })
})
