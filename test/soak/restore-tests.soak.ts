import {interruptedRestoreTest} from '../helpers/autopilot/trials/interrupted-restore-test.js'
import {SEED, soakRounds} from '../helpers/rounds/soak.js'
import {UpdateLab} from '../helpers/updates/update-lab.js'

const ROUNDS = soakRounds(20)

describe(`${ROUNDS} restore tests that are killed at random points`, () => {
  it(`killed restore tests leave no guests behind, and touch no other guests (seed ${SEED})`, async () => {
    for (let round = 0; round < ROUNDS; round++) {
      const lab = await UpdateLab.start(round % 4 === 0 ? 'stepped' : 'instant')
      await interruptedRestoreTest(lab, SEED + round)
      await lab.stop()
    }
  }).timeout(ROUNDS * 60_000)
})
