import {expect} from 'chai'
import {splitCommand} from '../../../src/domain/text/split-command.js'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {KEY} from '../../helpers/guests/creation-cases.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {keepState} from '../../helpers/proxmox/needed-privileges.js'

const COMMANDS = [
  'vm start scratch',
  'vm create web ubuntu-22.04',
  'vm config set scratch memory=2048',
  'vm agent osinfo db',
  'vm disk resize scratch scsi0 +1GiB',
  'snapshot create playground before',
  'backup run dns --storage nas',
  'lxc clone playground test',
  'storage disable nas',
  'user create ann@pve --comment family',
]
const TOKEN = 'automation@pve!ci'

for (const pveVersion of ['8.4', '9.3'] as const) {
  describe(`the smallest role on ${pveVersion}`, () => {
    let cluster: TestCluster
    let home: ConfigFolder
    let env: Readonly<Record<string, string>>

    before(async () => {
      cluster = await startCluster({pveVersion})
      const token = await cluster.run(['proxmox', 'api', 'post', '/access/users/automation@pve/token/ci'])
      home = new ConfigFolder()
      home.write('.ssh/id_ed25519.pub', KEY)
      env = {HOME: home.path, HOMELAB_TOKEN_ID: TOKEN, HOMELAB_TOKEN_SECRET: token.json<{value: string}>().value}
    })
    afterEach(() => {
      const acl = cluster.simulator.world.store.of('acl')
      for (const [key, {ugid}] of [...acl.entries()]) if (ugid === TOKEN) acl.delete(key)
    })
    after(() => {
      home.remove()
      return cluster.stop()
    })

    it('the roles for cloning and for a build without the agent cannot delete files', async () => {
      const {stderr, stdout} = await cluster.run(['auth', 'role', 'vm create', 'template build --no-agent'])
      expect(stdout)
        .to.include('VM.Clone')
        .and.not.match(/Datastore\.Allocate\b|VM\.Console/)
      expect(stderr).to.include('add "template build"').and.not.include('backups')
    })

    for (const [index, command] of ['template build', 'vm create --user-data'].entries()) {
      it(`the role for "${command}" can delete files on one storage only, and warns about its backups`, async () => {
        const flags = ['--seed-storage', 'nas', '--name', `seed${index}`, '--token', TOKEN, '--json']
        const role = await cluster.run(['auth', 'role', command, ...flags])
        expect(role.stderr).to.include('delete all backups and other volumes on the storage nas')
        for (const line of role.json<{commands: string[]}>().commands) await cluster.run(splitCommand(line)!.slice(1))

        const held = async (path: string) => {
          const reply = await cluster.run(['proxmox', 'api', 'get', '/access/permissions', '-d', `path=${path}`], {env})
          return reply.json<Record<string, object>>()[path]
        }

        expect(await held('/storage/nas')).to.include.keys(
          'Datastore.Allocate',
          'Datastore.AllocateSpace',
          'Datastore.AllocateTemplate',
        )
        expect(await held('/storage/local')).not.to.have.property('Datastore.Allocate')
        expect(await held('/vms')).to.include.keys(
          'VM.Console',
          pveVersion !== '8.4' ? 'VM.GuestAgent.Unrestricted' : 'VM.Monitor',
        )
      })
    }

    for (const [index, command] of COMMANDS.entries()) {
      it(`the smallest role is enough for "${command}", but not with one privilege less`, async () => {
        const name = `role${index}`
        const smallest = await cluster.run(['auth', 'role', command, '--name', name, '--token', TOKEN, '--json'])
        for (const line of smallest.json<{commands: string[]}>().commands) {
          const {exitCode, stderr} = await cluster.run(splitCommand(line)!.slice(1))
          expect(exitCode, stderr).to.equal(0)
        }

        const roles = cluster.simulator.world.store.of('roles')
        const {privs} = roles.get(name)!
        const restore = keepState(cluster)
        /** How the command ends with the role without this privilege, on which node, and with how many warnings. */
        const endWithout = async (missing?: string): Promise<string> => {
          roles.update(name, {privs: privs.filter((privilege) => privilege !== missing)})
          const {exitCode, json, stderr} = await cluster.run(['proxmox', ...splitCommand(`${command} --json`)!], {env})
          restore()
          return `exit ${exitCode} ${json<{node?: string}>().node ?? ''} ${stderr.split('warning:').length - 1}`
        }

        const end = await endWithout()
        expect(end).to.match(/^exit 0/)
        for (const privilege of privs) expect(await endWithout(privilege), `without ${privilege}`).to.not.equal(end)
      })
    }
  })
}
