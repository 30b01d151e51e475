import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {EXIT_CODES} from '../../../src/domain/failure.js'
import {DeployedLab} from '../../helpers/autopilot/deployed-lab.js'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {runCommand, type RunOptions} from '../../helpers/cli/run-command.js'
import {ALLOW_SSH, fakeSsh} from '../../helpers/network/fake-ssh.js'

const CONTAINER = {
  Id: 'a1',
  Name: '/wiki',
  Image: 'sha256:b2',
  State: {Status: 'running', ExitCode: 0, StartedAt: '2026-01-01T00:00:00Z'},
  HostConfig: {RestartPolicy: {Name: 'always'}},
  Config: {Image: 'wiki'},
}
/** A Docker host with one container. */
const DOCKER = `#!/bin/sh
case $1 in ps) echo a1 ;; container) echo '${JSON.stringify([CONTAINER])}' ;; esac
`
/** A tar that is GNU tar in its first call, which is for this machine, but not in later calls, for another host. */
const ONLY_LOCAL_GNU_TAR = '[ -e "$0.seen" ] && echo bsdtar || echo GNU tar; : >"$0.seen"'

describe('the autopilot without Linux or GNU tar', () => {
  let folder: ConfigFolder
  beforeEach(() => {
    folder = new ConfigFolder()
    folder.write('photos/cat.txt', 'a cat')
  })
  afterEach(() => folder.remove())

  const autopilot = (line: string, options: RunOptions = {}) =>
    runCommand(['autopilot', ...line.split(' ')], {configDir: folder.path, ...options})

  function withTar(script: string, searchPath = process.env['PATH']): {PATH: string} {
    const tar = folder.write('bin/tar', `#!/bin/sh\n${script}\n`, 0o755)
    return {PATH: `${path.dirname(tar)}:${searchPath}`}
  }

  async function expectRefusal(line: string, options: RunOptions, ...texts: string[]): Promise<void> {
    const before = fs.readdirSync(folder.path)
    const {exitCode, stderr} = await autopilot(line, options)
    expect(exitCode, stderr).to.equal(EXIT_CODES['not-supported'])
    for (const text of texts) expect(stderr).to.contain(text)

    expect(fs.readdirSync(folder.path)).to.deep.equal(before)
  }

  for (const line of [
    'add folder photos --root backups --skip-test',
    'add compose photos --root backups',
    'init --yes --folder photos --root backups',
    'init --yes --start',
    'backup run',
    'dashboard',
    'install',
    'backup test',
    'rollback photos',
    'serve',
  ]) {
    it(`autopilot ${line} saves nothing on macOS and Windows, and points to deploy`, async () => {
      await expectRefusal(line, {runtime: {platform: 'darwin'}}, 'runs macOS', 'homelab autopilot deploy')
      await expectRefusal(line, {runtime: {platform: 'win32'}}, 'runs Windows', 'homelab autopilot deploy')
    })
  }

  it('recover says where to run it instead, before it asks or writes anything', async () => {
    for (const line of ['recover', 'recover --from photos --kit kit.yaml --dry-run', 'recover --storage nas']) {
      await expectRefusal(line, {runtime: {platform: 'win32'}}, 'runs only on Linux', 'Proxmox VE node')
    }
  })

  it('status on a Mac suggests deploy, because install is refused there', async () => {
    const services = [{name: 'photos', type: 'generic', backup_paths: [`${folder.path}/photos`]}]
    folder.write('homelab-autopilot.yaml', JSON.stringify({backup: {root: `${folder.path}/backups`}, services}), 0o600)
    const {stderr} = await autopilot('status', {runtime: {platform: 'darwin'}})
    expect(stderr).to.contain('To start it: homelab autopilot deploy')
  })

  it('a Mac lists the backups of a folder, but does not restore them', async () => {
    const services = [{name: 'photos', type: 'generic', backup_paths: [`${folder.path}/photos`]}]
    const backup = {root: `${folder.path}/backups`, backend: 'files', compression: false}
    folder.write('homelab-autopilot.yaml', JSON.stringify({backup, services}), 0o600)
    await autopilot('backup run photos')
    const onMac = {runtime: {platform: 'darwin'}} as const
    expect((await autopilot('backup files photos', onMac)).stdout).to.contain('cat.txt')
    await expectRefusal(`restore photos --to ${folder.path}/out --yes`, onMac, 'only on Linux')
  })

  for (const [name, script] of Object.entries({bsdtar: 'echo bsdtar 3.7.4', BusyBox: 'exit 1'})) {
    it(`a folder is refused on Linux if tar is ${name}`, async () => {
      const env = withTar(script)
      await expectRefusal('add folder photos --root backups', {env}, 'GNU tar', 'homelab autopilot deploy')
      await expectRefusal('init --yes --folder photos --root backups', {env}, 'GNU tar')
    })
  }

  it('a folder on another host is refused if that host lacks GNU tar', async () => {
    const ssh = fakeSsh()
    const env = {...ssh.env, ...withTar(ONLY_LOCAL_GNU_TAR, ssh.env.PATH)}
    const line = `add folder ${folder.path}/photos --host root@nas --root backups`
    const {stderr} = await autopilot(line, {env})
    ssh.remove()
    expect(stderr).to.contain('root@nas lacks it')
  })

  it('init refuses a Docker host that lacks GNU tar', async () => {
    const ssh = fakeSsh()
    const env = {...ssh.env, ...withTar(ONLY_LOCAL_GNU_TAR, ssh.env.PATH)}
    folder.write('bin/docker', DOCKER, 0o755)
    const {stderr} = await autopilot('init --yes --host root@nas --root backups', {env})
    ssh.remove()
    expect(stderr).to.contain('root@nas lacks it')
    expect(fs.readdirSync(folder.path)).not.to.include('homelab-autopilot.yaml')
  })

  it('a backup names the wrong tar, if the config file was written by hand', async () => {
    const services = [{name: 'photos', type: 'generic', backup_paths: [`${folder.path}/photos`]}]
    const backup = {root: `${folder.path}/backups`, backend: 'files', compression: false}
    folder.write('homelab-autopilot.yaml', JSON.stringify({backup, services}), 0o600)
    const {stderr} = await autopilot('backup run photos', {env: withTar('exit 1')})
    expect(stderr).to.contain('GNU tar is needed')
  })

  it('guests need no GNU tar on Linux', async () => {
    const lab = await DeployedLab.start({pveVersion: '9.3'})
    try {
      const options = {configDir: lab.laptop.path, env: {...ALLOW_SSH, ...withTar('exit 1')}}
      const init = await autopilot('init --yes --storage nas', options)
      expect(init.stdout, init.stderr).to.contain('install --start')
    } finally {
      await lab.stop()
    }
  })

  it('a Mac can prepare a config file and plan its deployment', async () => {
    const lab = await DeployedLab.start({pveVersion: '9.3'})
    try {
      const onMac = {configDir: lab.laptop.path, env: ALLOW_SSH, runtime: {platform: 'darwin'}} as const
      const init = await autopilot('init --yes --storage nas --updates apply', onMac)
      expect(init.stdout, init.stderr).to.contain('homelab autopilot deploy')
      expect(init.stdout).not.to.contain('install --start')
      expect((await autopilot('validate', onMac)).exitCode).to.equal(0)
      const deployed = await autopilot('deploy --program program --storage local-lvm --dry-run', onMac)
      expect(deployed.exitCode, deployed.stderr).to.equal(0)
    } finally {
      await lab.stop()
    }
  })
})
