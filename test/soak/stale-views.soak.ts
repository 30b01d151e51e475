import {expect} from 'chai'
import {nameTrials} from '../helpers/guests/name-trials.js'
import {startCluster, type TestCluster} from '../helpers/proxmox/cluster.js'
import {SEED, soakRounds} from '../helpers/rounds/soak.js'

const ROUNDS = soakRounds(5)
const ORDERS = 20 * ROUNDS

/** Scripts that wait for nothing, while the cluster's list of guests lags as that of a real one. `!` before a command: it ends with 5. */
const SCRIPTS: Readonly<Record<string, readonly string[]>> = {
  'a guest that was created a moment ago': [
    'vm create web T',
    'vm start web',
    'vm show web',
    'vm delete web --force --yes',
  ],
  'a VMID that is used again': [
    'vm create old T',
    'vm delete old --yes',
    'vm create new T',
    '!vm delete old --yes',
    'vm show new',
    'vm delete new --yes',
  ],
  'a name that is used again': [
    'vm create app T',
    'vm rename app app-old',
    'vm create app T',
    'vm start app',
    'vm delete app-old --yes',
    'vm show app',
    'vm delete app --force --yes',
  ],
  'a template that was made a moment ago': [
    'vm create x T',
    'vm template x --yes',
    'vm create y x --linked',
    'vm delete y --yes',
    'vm delete x --yes',
  ],
}

describe(`${ROUNDS} rounds of scripts that wait for nothing`, () => {
  let cluster: TestCluster
  before(async () => {
    cluster = await startCluster({speed: 10})
  })
  after(() => cluster.stop())

  for (const [what, script] of Object.entries(SCRIPTS)) {
    it(what, async () => {
      for (let round = 1; round <= ROUNDS; round++) {
        for (const line of script) {
          const words = line.replace('!', '').replace(' T', ' ubuntu-22.04').split(' ')
          const pause = words[1] === 'show' ? [] : ['--poll-interval', '50ms']
          const {exitCode, stdout} = await cluster.run(['proxmox', ...words, ...pause, '--json'])
          expect(exitCode, `round ${round}: ${line}: ${stdout}`).to.equal(line.startsWith('!') ? 5 : 0)
        }
      }
    })
  }
})

describe(`names and VMIDs that are used again at once, in ${ORDERS} random orders (SOAK_SEED=${SEED})`, () => {
  it('reused names and VMIDs never create a duplicate guest or select the wrong one', async () => {
    const {outcomes, wrongs} = await nameTrials(ORDERS, SEED, 4)
    process.stdout.write(`${outcomes.join('\n')}\n`)
    expect(wrongs).to.deep.equal([])
    // Each command did something.
    for (const command of ['vm create', 'lxc create', 'vm clone', 'vm rename', 'vm template', 'backup restore']) {
      expect(outcomes.join('\n')).to.contain(`${command}: ok`)
    }
  })
})
