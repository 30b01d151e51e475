import {spawn} from 'node:child_process'
import {createHash} from 'node:crypto'
import {once} from 'node:events'
import {expect} from 'chai'
import {backupTestLab, type BackupTestLab} from '../../helpers/backup/backup-test-lab.js'
import {PROGRAM, RUNTIME} from '../../helpers/cli/program.js'

const ROUNDS = 20
const COMMAND = 'backup test db proxy git --pool tests --poll-interval 50ms --yes'

describe('a killed backup test', () => {
  let lab: BackupTestLab
  before(async () => void (lab = await backupTestLab({speed: 200})))
  after(() => lab.stop())

  /** Kills the program at a request, counted from its first write. Returns the number of those requests. */
  async function runUntil(killAt: number): Promise<number> {
    const env = {...lab.cluster.env, HOME: lab.folder.path, HOMELAB_CONFIG_DIR: lab.folder.path}
    const child = spawn(RUNTIME, [PROGRAM, ...COMMAND.split(' ')], {env, stdio: 'ignore'})
    let requests = 0
    lab.cluster.intercept = ({method}) => {
      if (requests > 0 || method !== 'GET') requests++
      if (requests === killAt) child.kill('SIGKILL')
      return undefined
    }

    await once(child, 'close')
    lab.cluster.intercept = undefined
    return requests
  }

  it('the run after a kill removes all leftovers, and nothing else', async function () {
    this.timeout('10m')
    await lab.given(
      'pool create tests',
      'backup run db proxy git --storage nas',
      'backup test proxy --keep --yes',
      'backup restore proxy@latest --as test-proxy2 --vmid 99000 --tag homelab-test,run-1',
    )
    await lab.cluster.simulator.faults.add({kind: 'backup-damage', vmid: 101, storage: 'nas', damage: 'truncated'})
    const before = lab.state()
    const total = await runUntil(Infinity)
    let roundsWithLeftovers = 0
    for (let round = 0; round < ROUNDS; round++) {
      // The first round dies before it learns of its restore task.
      const offset = round === 0 ? 0 : createHash('sha256').update(String(round)).digest().readUInt32BE() % total
      await runUntil(1 + offset)
      if (lab.state().guests.length > before.guests.length) roundsWithLeftovers++

      await lab.given('backup test proxy --yes')
      expect(lab.state(), `killed at request ${1 + offset} of ${total}`).to.deep.equal(before)
    }

    expect(roundsWithLeftovers).to.be.above(ROUNDS / 4)
  })
})
