import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {parseRecordedUses} from '../../../src/domain/access/command-privileges.js'
import {creationGrants} from '../../../src/domain/access/creation-privileges.js'
import {RECORDED_PRIVILEGES} from '../../../src/domain/access/recorded-privileges.js'
import {CREATIONS, KEY, startCreationLab, type CreationLab} from '../../helpers/guests/creation-cases.js'

const TOKEN = 'automation@pve!ci'

for (const pveVersion of ['8.4', '9.3'] as const) {
  describe(`the role for creating guests on ${pveVersion}`, () => {
    let lab: CreationLab

    before(async () => {
      lab = await startCreationLab(pveVersion)
    })
    afterEach(() => {
      lab.cluster.intercept = undefined
      lab.reset()
    })
    after(() => lab.stop())

    /** Creates a token with the role that `auth role` prints, and returns its environment. */
    async function tokenFor(...commands: string[]): Promise<Record<string, string>> {
      const token = await lab.run('proxmox api post /access/users/automation@pve/token/ci')
      const role = await lab.run(`auth role "${commands.join('" "')}" --token '${TOKEN}'`)
      expect(role.exitCode, role.stdout).to.equal(0)
      for (const line of role.json<{commands: string[]}>().commands) {
        expect((await lab.run(line.replace(/^homelab /, ''))).exitCode, line).to.equal(0)
      }

      return {HOMELAB_TOKEN_ID: TOKEN, HOMELAB_TOKEN_SECRET: token.json().value}
    }

    for (const command of [
      ...CREATIONS,
      'vm create -f cores.yaml',
      'vm create --file=cores.yaml web --empty --storage nas',
    ]) {
      it(`is enough to run "${command}" and to run it again`, async () => {
        const env = await tokenFor(command)
        expect((await lab.run(`auth check "${command}"`, {env})).exitCode).to.equal(0)
        for (const again of ['', ' --if-not-exists']) {
          const {exitCode, stdout} = await lab.run(`proxmox ${command}${again}`, {env})
          expect(exitCode, stdout).to.equal(0)
          expect(stdout).not.to.match(/unfinished|resumed|differences/)
        }
      })
    }

    it("is enough for the README's two commands, with the default SSH key", async () => {
      const home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-home-'))
      fs.mkdirSync(path.join(home, '.ssh'))
      fs.writeFileSync(path.join(home, '.ssh/id_ed25519.pub'), KEY)
      const create = 'vm create web ubuntu-22.04 --start'
      const env = {...(await tokenFor(create, 'vm ssh web')), HOME: home}
      const created = await lab.run(create, {env})
      fs.rmSync(home, {recursive: true})
      expect(created.exitCode, created.stdout).to.equal(0)
      expect(created.stderr).to.contain('using the SSH key')
      const {config} = lab.cluster.simulator.world.store.of('guests').get(created.json().vmid)!
      expect(config).to.have.property('sshkeys')
      const ssh = await lab.run('vm ssh web --dry-run', {env})
      expect(ssh.exitCode, ssh.stdout).to.equal(0)
    })

    it('makes auth check and a refused creation name the privileges that the file needs', async () => {
      const env = await tokenFor('vm create')
      const checked = await lab.run('auth check "vm create -f cores.yaml"', {env})
      expect(checked.exitCode).to.equal(10)
      expect(checked.json().privileges).to.deep.include({privilege: 'VM.Config.CPU', path: '/vms', granted: false})
      const forbidden = {status: 403, reason: 'Permission check failed', body: ''}
      lab.cluster.intercept = (request) => (request.path.endsWith('/clone') ? {answer: forbidden} : undefined)
      const {hint} = (await lab.run('proxmox vm create -f cores.yaml', {env})).json().error
      expect(hint).to.contain('VM.Config.CPU').and.to.contain("auth role 'proxmox vm create -f cores.yaml")
    })

    it('includes the privileges for the machine class and the defaults', async () => {
      const configDir = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-config-'))
      const config = 'defaults: {memory: 1GiB}\nmachineClasses: {worker: {template: ubuntu-22.04, cores: 4}}\n'
      fs.writeFileSync(path.join(configDir, 'config.yaml'), config)
      const {stdout} = await lab.run('auth role "vm create --class worker"', {configDir})
      fs.rmSync(configDir, {recursive: true})
      expect(stdout).to.contain('VM.Config.CPU').and.to.contain('VM.Config.Memory')
    })

    it('is not printed if the file or the machine class is missing', async () => {
      for (const flags of ['-f', '-f none.yaml', '--class none']) {
        expect((await lab.run(`auth role "vm create ${flags}"`)).exitCode, flags).not.to.equal(0)
      }
    })

    it('covers every recorded use of vm create and lxc create', () => {
      for (const {command, grants, options} of parseRecordedUses(
        RECORDED_PRIVILEGES[pveVersion === '8.4' ? '8.4' : '9.2'],
      )) {
        if (!/^proxmox (?:vm|lxc) create$/.test(command)) continue

        const settings: (readonly [string, string])[] = options.map(
          (option) => [option.replaceAll(/^--(?:no-)?|=$/g, ''), ''] as const,
        )
        // This use was recorded with a default for memory in the configuration.
        if (options.join() === '--cores') settings.push(['memory', ''])

        const derived = creationGrants(command.includes(' vm ') ? 'qemu' : 'lxc', settings, pveVersion)
        expect(derived, options.join(' ')).to.include.members(grants)
      }
    })
  })
}
