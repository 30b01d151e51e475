import {expect} from 'chai'
import {soakRounds} from '../helpers/rounds/soak.js'
import {autopilotKills} from './autopilot-kills.js'

const ROUNDS = soakRounds(20)

describe('an autopilot that is killed', () => {
  it(`the autopilot resumes after each of ${ROUNDS} kills`, async () => {
    expect(await autopilotKills({rounds: ROUNDS, services: 20, random: Math.random})).to.deep.equal([])
  })
})
