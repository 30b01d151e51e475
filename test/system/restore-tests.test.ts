import {interruptedRestoreTest} from '../helpers/autopilot/trials/interrupted-restore-test.js'
import {UpdateLab} from '../helpers/updates/update-lab.js'

describe('a restore test that is killed', () => {
  it('a killed restore test leaves no guests behind, and touches no other guests', async () => {
    for (const [seed, speed] of [
      [1, 'instant'],
      [2, 'instant'],
      [3, 'stepped'],
    ] as const) {
      const lab = await UpdateLab.start(speed)
      await interruptedRestoreTest(lab, seed)
      await lab.stop()
    }
  })
})
