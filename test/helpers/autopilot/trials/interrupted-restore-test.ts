import {spawn} from 'node:child_process'
import {once} from 'node:events'
import {expect} from 'chai'
import {PROGRAM, RUNTIME} from '../../cli/program.js'
import {dice} from '../../placement/random-clusters.js'
import type {UpdateLab} from '../../updates/update-lab.js'

const MAX_REQUESTS = 45

/** Kills a restore test at any request. The next one leaves none of its guests behind, and touches no others. */
export async function interruptedRestoreTest(lab: UpdateLab, seed: number): Promise<void> {
  const {next} = dice(seed)
  const {cluster, folder, guests} = lab
  lab.configureTest()
  await lab.run('backup', 'run')
  const all = () => [...cluster.simulator.world.store.of('guests').values()]
  // A guest agent's process IDs are not a change of the guest.
  const others = (): unknown =>
    all()
      .filter(({vmid}) => vmid !== 99_000)
      .map(({run, ...guest}) => ({...guest, run: run && {...run, agent: undefined}}))
  const before = JSON.stringify(others())
  const child = spawn(RUNTIME, [PROGRAM, 'autopilot', 'backup', 'test'], {
    env: {...process.env, ...cluster.env, ...guests.env, HOMELAB_CONFIG_DIR: folder.path},
    stdio: 'ignore',
  })
  let left = 1 + Math.floor(next() * MAX_REQUESTS)
  cluster.intercept = (request) => {
    if (--left === 0) child.kill('SIGKILL')
    return guests.follow(request)
  }

  await once(child, 'exit')
  cluster.intercept = guests.follow
  const {exitCode, stdout} = await lab.start('backup', 'test', 'db')
  expect(exitCode, `seed ${seed}: ${stdout}`).to.equal(0)
  expect(
    all().filter(({vmid}) => vmid >= 99_000),
    `seed ${seed}`,
  ).to.deep.equal([])
  expect(JSON.stringify(others()), `seed ${seed}`).to.equal(before)
}
