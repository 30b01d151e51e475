import {spawnSync} from 'node:child_process'
import {fileURLToPath} from 'node:url'
import {expect} from 'chai'

const PROGRAM = fileURLToPath(new URL('../../bin/run.js', import.meta.url))

describe('a user without a passwd entry @smoke', () => {
  for (const home of [{HOME: '/'}, {}]) {
    it(`a user without a passwd entry can run a command ${'HOME' in home ? 'with' : 'without'} HOME`, () => {
      // In a user namespace, the process can still read a checkout in a private folder.
      const args = ['--map-user=54321', process.execPath, PROGRAM, 'config', 'path']
      const env = {...home, HOMELAB_CACHE_DIR: '/dev/null'}
      const {status, stderr, stdout} = spawnSync('/usr/bin/unshare', args, {cwd: '/', encoding: 'utf8', env})
      expect(status, stderr).to.equal(0)
      expect(stdout).to.contain(' /.config/homelab/')
    })
  }
})
