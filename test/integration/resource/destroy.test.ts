import {expect} from 'chai'
import {useLab} from '../../helpers/resources/lab.js'
import {writesDuring} from '../../helpers/resources/resources.js'

const WEB = {kind: 'vm', name: 'web', template: 'ubuntu-22.04', node: 'pve1', start: true}
const DESTROY = 'destroy -f cluster --allow-no-backup --yes'

describe('proxmox destroy', () => {
  const {apply, describeAs, guest, homelab, refusal} = useLab()

  it('destroy deletes only the guests of the set, names the described ones that stay, and can be repeated', async () => {
    describeAs({...WEB, name: 'theirs'})
    await apply('--set other')
    const others = [
      {kind: 'pool', name: 'spare'},
      {kind: 'vm', name: 'scratch', cores: 3},
      {...WEB, name: 'theirs'},
    ]
    describeAs({...WEB, count: 2}, ...others)
    await apply('--set lab')

    describeAs({...WEB, count: 1}, ...others, {kind: 'vm', name: 'git', absent: true}, {kind: 'pool', name: 'new'})
    let stdout = ''
    const writes = await writesDuring(
      homelab.cluster,
      async () => ({stdout} = await homelab.run(`${DESTROY} --set lab`)),
    )
    expect(writes.filter((write) => !/\/qemu\/10[56]\b/.test(write))).to.deep.equal([])
    expect([guest('web-1'), guest('web-2')]).to.deep.equal([undefined, undefined])
    expect(stdout).to.match(/scratch.*\n.*no set of files[^]*theirs.*\n.*the set other[^]*ok: 2 deleted/)

    const again = await homelab.json(`${DESTROY} --set lab`)
    expect(again).to.include({ok: true, changed: false})
    expect(again.kept.map(({id}: {id: string}) => id)).to.deep.equal(['103', '104'])
  })

  it('destroy asks first, and deletes nothing if a guest is protected or has no backup', async () => {
    describeAs({...WEB, count: 2})
    await apply('--set lab')
    await homelab.run('backup run web-1 --storage nas')
    expect(await refusal(8, 'destroy -f cluster --set lab --yes')).to.match(/web-2.*no backup/)
    expect(await refusal(2, 'destroy -f cluster --set lab --allow-no-backup')).to.contain('--yes')
    expect(await refusal(0, `${DESTROY} --set lab --dry-run`)).to.contain('2 to delete')

    await homelab.run('vm config set web-1 protection=1')
    expect(await refusal(8, `${DESTROY} --set lab`)).to.contain('is protected')
  })

  it('destroy needs the name of the set for standard input, but no readable user data', async () => {
    const stdin = JSON.stringify({...WEB, userData: 'gone.yaml'})
    expect((await homelab.run('destroy -f -', {stdin, exitCode: 2})).stderr).to.contain('--set NAME')
    await homelab.run('destroy -f - --set lab', {stdin})
  })

  it('destroy does not say ok while the node of a guest is offline', async () => {
    describeAs({kind: 'lxc', name: 'app', template: 'debian-12', node: 'pve2', storage: 'local-lvm'})
    await apply()
    await homelab.run('api post /nodes/pve2/status -d command=shutdown')
    await homelab.cluster.simulator.advance(600)
    expect((await homelab.run(DESTROY, {exitCode: 9})).output).to.contain('not ok')
  })
})
