import {execFile} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {promisify} from 'node:util'
import {expect} from 'chai'
import {HOMELAB} from '../helpers/cli/program.js'
import {NewServer} from '../helpers/proxmox/new-server.js'

const KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl laptop'

describe('a freshly installed server', function () {
  this.timeout(300_000)
  let server: NewServer
  let home: string

  beforeEach(async () => {
    server = await NewServer.start()
    home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-laptop-'))
    fs.mkdirSync(path.join(home, '.ssh'))
    fs.writeFileSync(path.join(home, '.ssh/id_ed25519.pub'), KEY)
  })

  afterEach(async () => {
    await server.cluster.stop()
    fs.rmSync(home, {recursive: true, maxRetries: 10})
  })

  function shell(script: string) {
    const env = {...server.cluster.env, HOME: home, PATH: process.env['PATH']}
    return promisify(execFile)('sh', ['-c', `homelab() { ${HOMELAB} "$@"; }; ${script}`], {env})
  }

  it('gives a shell in two commands', async () => {
    const {stderr} = await shell('homelab proxmox vm create web ubuntu-22.04 --start')
    expect(stderr).to.contain('building it').and.not.contain('next:')
    expect(server.config('web')['sshkeys']).to.equal(encodeURIComponent(KEY))
    expect((await shell('homelab proxmox vm ssh web --dry-run')).stdout).to.contain('ubuntu')
    expect((await shell('homelab proxmox vm ssh web -- hostname </dev/null')).stdout).to.equal('web\n')
  })

  it('runs the CI example', async () => {
    expect((await shell('. docs/examples/ci/test-vm.sh')).stdout).to.contain('\nci-test\n')
    expect(server.guests().map(({config}) => config['name'])).to.deep.equal(['ubuntu-22.04'])
  })
})
