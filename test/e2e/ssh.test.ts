import {expect} from 'chai'
import {startCluster, type TestCluster} from '../helpers/cluster.js'
import {fakeSsh, type FakeSsh} from '../helpers/fake-ssh.js'
import {RELEASES} from '../helpers/releases.js'

const TIMEOUT = ['-o', 'ConnectTimeout=10']

for (const pveVersion of RELEASES) {
  describe(`ssh to a guest on ${pveVersion}`, () => {
    let cluster: TestCluster
    let ssh: FakeSsh

    before(async () => {
      cluster = await startCluster({pveVersion})
    })
    after(() => cluster.stop())
    beforeEach(() => {
      ssh = fakeSsh()
    })
    afterEach(() => ssh.remove())

    const run = (...args: string[]) => cluster.run(['proxmox', ...args], {env: ssh.env})

    it('ssh connects to the address of a VM, and passes extra arguments on', async () => {
      const done = await run('vm', 'ssh', 'db', '--user', 'debian', '--', '-L', '8080:localhost:80', 'echo', 'hi')
      expect(done).to.include({stdout: 'hi\n', exitCode: 0})
      expect(ssh.calls()).to.deep.equal([
        [...TIMEOUT, '-l', 'debian', '10.0.0.101', '-L', '8080:localhost:80', 'echo', 'hi'],
      ])
    })

    it('ssh keeps a connect timeout that the user has set', async () => {
      await run('vm', 'ssh', 'db', '--', '-o', 'ConnectTimeout=60', 'true')
      await run('vm', 'ssh', 'db', '--', '-oconnecttimeout=60', 'true')
      expect(ssh.calls().map(([first]) => first)).to.deep.equal(['10.0.0.101', '10.0.0.101'])
    })

    it('ssh connects to the selected address of a container', async () => {
      expect(await run('lxc', 'ssh', 'dns', '--cidr', '192.0.2.0/24')).to.include({exitCode: 0, stdout: ''})
      expect(ssh.calls()).to.deep.equal([[...TIMEOUT, '192.0.2.2']])
    })

    it('the command exits with the exit code of ssh, even if ssh itself fails', async () => {
      expect(await run('vm', 'ssh', 'db', '--', 'exit 7')).to.include({exitCode: 7})
      expect(await run('vm', 'ssh', 'db', '--', 'exit 255')).to.include({exitCode: 255})
      const json = await run('lxc', 'ssh', 'dns', '--json', '--', 'echo out; exit 3')
      expect(json.exitCode).to.equal(3)
      expect(json.json()).to.deep.include({vmid: 200, exitCode: 3, stdout: 'out\n'})
      expect(json.json().address).to.include({address: '192.0.2.2', net: 'net0'})
    })

    it('a dry run prints the ssh command, and runs nothing', async () => {
      expect(await run('vm', 'ssh', 'db', '--dry-run', '--no-input', '--', 'uname -a')).to.include({
        stdout: "ssh -o BatchMode=yes -o ConnectTimeout=10 10.0.0.101 'uname -a'\n",
      })
      expect(ssh.calls()).to.deep.equal([])
    })

    it('an ssh option is not accepted as a user name', async () => {
      expect(await run('vm', 'ssh', 'db', '--user=-oProxyCommand=x')).to.include({exitCode: 2})
      expect(ssh.calls()).to.deep.equal([])
    })
  })
}
