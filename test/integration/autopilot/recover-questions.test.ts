import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {runCommand} from '../../helpers/cli/run-command.js'
import {answer} from '../../helpers/cli/transcript.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

describe('the questions of autopilot recover without a source', () => {
  let cluster: TestCluster
  let folder: ConfigFolder
  const at = (name: string): string => path.join(folder.path, name)
  const recover = (...answers: string[]) =>
    answer(cluster, ['autopilot', 'recover', '--dry-run'], {configDir: at('new'), cwd: folder.path}, answers)

  before(async () => {
    cluster = await startCluster()
    folder = new ConfigFolder()
    folder.write('photos/cat.txt', 'a cat')
    const services = [{name: 'photos', type: 'generic', backup_paths: [at('photos')]}]
    const backup = {root: at('usb/backups'), backend: 'files'}
    folder.write('old/homelab-autopilot.yaml', JSON.stringify({backup, services}))
    for (const line of ['backup run', 'recovery-kit --yes --to kit.yaml']) {
      const outcome = await runCommand(['autopilot', ...line.split(' ')], {configDir: at('old'), cwd: folder.path})
      expect(outcome.exitCode, outcome.stderr).to.equal(0)
    }

    for (const name of ['old', 'photos']) fs.rmSync(at(name), {recursive: true})
  })
  after(async () => {
    await cluster.stop()
    folder.remove()
  })

  it('recover asks for a folder and the kit', async () => {
    const {exitCode, stderr} = await recover('In another', 'usb', 'Yes', 'kit.yaml')
    expect(stderr).to.contain(`recover --dry-run --from ${at('usb')} --kit ${at('kit.yaml')}\n`)
    expect(exitCode, stderr).to.equal(0)
  })

  it('recover accepts the kit alone as an answer', async () => {
    const {exitCode, stderr} = await recover('My recovery', 'kit.yaml')
    expect(stderr).to.contain(`recover --dry-run --kit ${at('kit.yaml')}\n`)
    expect(exitCode, stderr).to.equal(0)
  })

  it('recover fails without a terminal', async () => {
    const {exitCode, stderr} = await runCommand(['autopilot', 'recover'], {configDir: at('new')})
    expect(stderr).to.contain('missing backup source')
    expect(exitCode).to.equal(2)
  })
})
