import {SEED, soakRounds} from '../helpers/rounds/soak.js'
import {interruptedUpdate} from '../helpers/updates/interrupted-update.js'
import {UpdateLab} from '../helpers/updates/update-lab.js'

const ROUNDS = soakRounds(5)

describe(`${ROUNDS} bad updates that are interrupted at random points`, () => {
  it(`interrupted bad updates are rolled back, or print the next step (seed ${SEED})`, async () => {
    for (let round = 0; round < ROUNDS; round++) {
      const lab = await UpdateLab.start()
      await interruptedUpdate(lab, SEED + round)
      await lab.stop()
    }
  })
})
