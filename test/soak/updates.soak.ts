import {interruptedUpdate} from '../helpers/interrupted-update.js'
import {UpdateLab} from '../helpers/update-lab.js'

const ROUNDS = Number(process.env['SOAK_ROUNDS'] ?? 50)
const SEED = Number(process.env['SOAK_SEED'] ?? Date.now() % 1_000_000)

describe(`${ROUNDS} bad updates that are interrupted at random points`, () => {
  it(`interrupted bad updates are rolled back, or print the next step (seed ${SEED})`, async () => {
    for (let round = 0; round < ROUNDS; round++) {
      const lab = await UpdateLab.start()
      await interruptedUpdate(lab, SEED + round)
      await lab.stop()
    }
  })
})
