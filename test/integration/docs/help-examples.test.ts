import {expect} from 'chai'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

/** In the order in which a new user might try them: later examples use the VM that the first one creates. */
const COMMANDS = [
  'vm create',
  'lxc create',
  'cluster status',
  'vm list',
  'lxc list',
  'vm show',
  'lxc show',
  'vm start',
  'lxc start',
  'snapshot create',
  'snapshot list',
  'backup run',
  'backup list',
  'vm clone',
  'lxc clone',
  'backup restore',
  'task list',
  'vm shutdown',
  'lxc shutdown',
]

describe('help examples', () => {
  let cluster: TestCluster

  before(async () => {
    cluster = await startCluster()
  })

  after(() => cluster.stop())

  it('the first example of each everyday command works on the demo cluster', async () => {
    for (const command of COMMANDS) {
      const help = await cluster.run(['proxmox', ...command.split(' '), '--help'])
      const example = /EXAMPLES\n.*?\$ homelab ([^\n]+)/s.exec(help.stdout)![1]!
      const argv = example.match(/"[^"]*"|\S+/g)!.map((word) => word.replaceAll('"', ''))
      const {exitCode, stderr} = await cluster.run(argv)
      expect(exitCode, `${example}\n${stderr}`).to.equal(0)
    }
  })
})
