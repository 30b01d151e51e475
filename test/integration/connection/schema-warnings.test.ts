import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'

describe('mistyped settings on a server that is newer than the schema', () => {
  const homelab = useHomelab({cluster: {pveVersion: '9.3'}, shared: true})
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
      const {output, stderr} = await homelab.run(line, {stdin: file ?? '', exitCode: line.startsWith('diff') ? 1 : 0})
      expect(output.split(warning), output).to.have.length(2)
      expect(stderr).not.to.contain('error')
    })
  }

  for (const line of ['vm create typo ubuntu-22.04 --set memroy=1', 'apply -f - --yes']) {
    it(`"${line}" removes the new VM whose settings were rejected`, async () => {
      const {output} = await homelab.run(line, {stdin: NEW_VM, exitCode: 11})
      expect(output).to.contain('was removed')
      await homelab.run('vm show typo', {exitCode: 5})
    })
  }

  it('keeps an unfinished VM of an earlier run if its settings are rejected', async () => {
    await homelab.cluster.simulator.faults.add({kind: 'task-fail', type: 'qmstart'})
    await homelab.run('vm create kept ubuntu-22.04 --start', {exitCode: 7})
    await homelab.run('vm create kept ubuntu-22.04 --set memroy=1 --if-not-exists', {exitCode: 2})
    await homelab.run('vm show kept')
  })
})
