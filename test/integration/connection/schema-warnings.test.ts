import {expect} from 'chai'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

describe('mistyped settings on a server that is newer than the schema', () => {
  let cluster: TestCluster

  before(async () => {
    cluster = await startCluster({pveVersion: '9.3'})
  })
  after(() => cluster.stop())

  const run = (line: string, stdin = '') => cluster.run(['proxmox', ...line.split(' ')], {stdin})
  const NEW_VM = '{kind: vm, name: typo, template: ubuntu-22.04, options: {onbot: 1}}'

  for (const [line, warning, file] of [
    ['vm create typo ubuntu-22.04 --set memroy=1 --dry-run', 'Did you mean memory?'],
    ['lxc config set dns mp5=local-lvm:1,mp=/data --dry-run', 'backups will leave out mp5'],
    ['vm config set db bios=efi --dry-run', 'may reject bios'],
    ['storage set nas optoins=4 --dry-run', 'may reject optoins'],
    ['diff -f -', 'may reject onbot', NEW_VM],
    ['diff -f -', 'may reject memroy', '{kind: vm, name: db, options: {memroy: 1}}'],
    ['diff -f -', 'may reject email', '{kind: user, name: ann@pve, email: nonsense}'],
  ] as const) {
    it(`"${line}" warns once: ${warning}`, async () => {
      const {stderr, stdout} = await run(line, file)
      expect((stdout + stderr).split(warning), stdout + stderr).to.have.length(2)
      expect(stderr).not.to.contain('error')
    })
  }

  for (const line of ['vm create typo ubuntu-22.04 --set memroy=1', 'apply -f - --yes']) {
    it(`"${line}" removes the new VM whose settings were rejected`, async () => {
      const {stderr, stdout} = await run(line, NEW_VM)
      expect(stdout + stderr).to.contain('was removed')
      expect((await run('vm show typo')).exitCode).to.equal(5)
    })
  }

  it('keeps an unfinished VM of an earlier run if its settings are rejected', async () => {
    await cluster.simulator.faults.add({kind: 'task-fail', type: 'qmstart'})
    await run('vm create kept ubuntu-22.04 --start')
    expect((await run('vm create kept ubuntu-22.04 --set memroy=1 --if-not-exists')).exitCode).not.to.equal(0)
    expect((await run('vm show kept')).exitCode).to.equal(0)
  })
})
