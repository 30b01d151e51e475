import {expect} from 'chai'
import {proxmoxApi} from 'proxmox-api'
import {migrationObstacle} from '../../../../src/domain/migration/preconditions.js'
import {MigrateRepository} from '../../../../src/repositories/guest/migrate.js'
import {expectOk} from '../../../helpers/result.js'

describe('the check before a migration', () => {
  for (const [type, key] of [
    ['qemu', 'not_allowed_nodes'],
    ['lxc', 'not-allowed-nodes'],
  ] as const) {
    it(`refuses only the node that is too old to keep the identity of a guest of type ${type}`, async () => {
      const outdated = {'guest-identity-unsupported': {version: '9.2.11', 'required-version': '9.2.33'}}
      const api = proxmoxApi({doRequest: async () => ({running: 0, [key]: {pve2: outdated, pve3: {}}})})
      const guest = {type, vmid: 100, node: 'pve1'}
      const check = expectOk(await new MigrateRepository({api}).check(guest))
      expect(migrationObstacle(guest, check, {target: 'pve2'})?.remedy).to.contain('Upgrade pve2')
      expect(migrationObstacle(guest, check, {target: 'pve3'})).to.equal(undefined)
    })
  }
})
