import fs from 'node:fs'
import {expect} from 'chai'
import {useHomelab, type Fixture} from '../../helpers/fixture.js'
import {useRoleToken} from '../../helpers/proxmox/role-token.js'

/** `db` is a running VM, `scratch` a stopped VM, and `dns` a running container. Each command gets a role of its own. */
const SCRIPTS = [
  ['backup run git dns --storage nas --mode stop --compress gzip --prune'],
  ['backup run db --storage nas --bandwidth 500MiB --fleecing local-lvm'],
  ['backup run --pool lab --storage nas', 'backup run -l pool=lab --storage nas'],
  ['backup restore scratch --in-place --yes', 'backup restore scratch --as copy --vmid 555'],
  ['backup restore dns --in-place --stop --no-safety-copy --yes'],
  ['backup restore dns --in-place --stop --bridge vmbr0 --yes'],
  ['backup restore dns --as copy --start --cores 1 --memory 256MiB --tag old --pool lab --bandwidth 500MiB'],
  ['backup restore dns --as copy --set swap=0 --set=cpulimit=1'],
  ['backup restore scratch --as copy --set vga=std --set startup=order=1'],
  ['vm delete scratch --yes', 'backup restore 103'],
  ['backup test db dns --yes', 'backup test db --exec hostname --yes'],
  ['backup show db@latest', 'backup config db@latest', 'backup notes db@latest old', 'backup protect db@latest'],
  ['backup delete db@latest --yes', 'backup prune db --storage nas --keep-last 1 --trust-server --yes'],
  ['snapshot create db old --ram', 'snapshot rollback db old --yes', 'snapshot rollback db old --no-start --yes'],
  ['snapshot create dns old', 'snapshot diff dns old', 'snapshot rollback dns old -y', 'snapshot delete dns old -y'],
]

for (const pveVersion of ['8.4', '9.3'] as const) {
  describe(`roles for backups and snapshots on ${pveVersion}`, () => {
    const homelab: Fixture = useHomelab({
      cluster: {fixture: 'demo-backups', pveVersion},
      shared: true,
      // Each command gets a new config folder, so that no cache can stand in for a privilege.
      defaults: () => ({configDir: fs.mkdtempSync(`${homelab.folder.path}/command-`)}),
    })
    const token = useRoleToken(homelab)

    for (const commands of SCRIPTS) {
      it(`the printed role is enough for: ${commands.join('; ')}`, async () => {
        for (const [index, command] of commands.entries()) {
          await token.grantOnly(command, `role${index}`)
          const {stderr, stdout} = await homelab.run(`${command} --json`, {env: token.env})
          expect(stdout + stderr).not.to.match(/permission/i)
        }
      })
    }

    it('the printed roles are enough to download and upload a backup', async () => {
      await token.grantOnly('backup download', 'download')
      const file = (await homelab.json(`backup download dns --to ${homelab.folder.path}`, {env: token.env})).path
      await token.grantOnly('backup upload', 'upload')
      await homelab.json(`backup upload ${file} --storage local`, {env: token.env})
    })

    it('a backup role can change the datacenter only with --bandwidth, which prints a warning', async () => {
      await token.grantOnly('backup run --mode snapshot --compress zstd', 'backup')
      await homelab.json('api put /cluster/options --data keyboard=fr', {env: token.env, exitCode: 4})
      expect((await homelab.run('auth role "backup run --bandwidth" --json')).stderr).to.include(
        "datacenter's settings",
      )
    })

    it('auth check looks at the overwritten guest for an in-place restore', async () => {
      const checked = await homelab.json('auth check "backup restore scratch --in-place"')
      expect(checked.privileges).to.deep.include({privilege: 'VM.Backup', path: '/vms/103', granted: true})
    })

    it('auth role and auth check reject flags that the command does not have', async () => {
      for (const line of ['role "backup restore --inplace"', 'check "vm start db -Z"', 'role "vm create --no-cores"']) {
        const {stdout} = await homelab.run(`auth ${line} --json`, {exitCode: 2})
        expect(stdout).to.include('unknown flag')
      }

      await homelab.run(
        `auth role "backup run -n --json -c lab --no-wait --notes '-x y'" "vm exec db -- ls --all" --json`,
      )
    })
  })
}
