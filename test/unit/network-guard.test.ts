import {spawnSync} from 'node:child_process'
import {expect} from 'chai'

interface Report {
  readonly passes: readonly {readonly title: string}[]
  readonly failures: readonly {readonly title: string; readonly err: {readonly message: string}}[]
}

describe('the network guard', () => {
  for (const mode of ['--no-parallel', '--parallel']) {
    it(`fails each test that tries to reach anything but loopback, and names the attempt, with ${mode}`, () => {
      const mocha = [
        'node_modules/mocha/bin/mocha.js',
        mode,
        '--jobs',
        '2',
        '--reporter',
        'json',
        'test/fixtures/leaking-tests.cjs',
      ]
      // With this process's guard preloaded, the attempts would be charged to this test.
      const {stdout} = spawnSync('env', ['-u', 'NODE_OPTIONS', process.execPath, ...mocha], {encoding: 'utf8'})
      const {failures, passes} = JSON.parse(stdout) as Report

      const intro = 'Tests may only use loopback. Nothing was sent, but this test tried to:\n  - '
      const attempts = Object.fromEntries(failures.map(({err, title}) => [title, err.message.replace(intro, '')]))
      expect(attempts).to.deep.equal({
        tcp: 'connect to 192.0.2.1:22',
        fetch: 'connect to 192.0.2.1:443',
        name: 'connect to nas.example:80',
        lookup: 'look up nas.example',
        resolver: 'look up nas.example',
        udp: 'send a UDP packet to 192.0.2.1',
        child: 'connect to 192.0.2.1:80',
        grandchild: 'connect to 192.0.2.1:80',
        ssh: 'run ssh root@192.0.2.1 true',
        ping: 'run ping -c 1 192.0.2.1',
      })
      expect(passes.map(({title}) => title)).to.deep.equal(['loopback'])
    })
  }
})
