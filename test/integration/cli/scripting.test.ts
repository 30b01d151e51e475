import {execFile} from 'node:child_process'
import {promisify} from 'node:util'
import {expect} from 'chai'
import {HOMELAB} from '../../helpers/cli/program.js'
import {configuration} from '../../helpers/cli/run-command.js'
import {useHomelab} from '../../helpers/fixture.js'

describe('a script', () => {
  const homelab = useHomelab()
  const guests = () => homelab.cluster.simulator.world.store.of('guests')
  const answer = (data: unknown) => ({answer: {status: 200, reason: 'OK', body: JSON.stringify({data})}})

  it('gets only task IDs from --no-wait', async () => {
    const {stderr, stdout} = await homelab.run('backup run db git --storage nas --no-wait')
    expect(stdout).to.match(/^(UPID:\S+\n){2}$/)
    expect(stderr).to.contain('2 started')
    expect((await homelab.run('vm start db --no-wait')).stdout).to.equal('')
  })

  for (const [line, exitCode] of [
    ['backup run --storage nas', 5],
    ['snapshot create clean', 5],
    ['vm wait --for ip4', 5],
    ['vm delete --yes', 5],
    ['vm delete --yes --if-exists', 0],
    ['snapshot list', 0],
  ] as const) {
    it(`gets exit code ${exitCode} from "${line}" if the selector matches nothing`, async () => {
      await homelab.run(`${line} -l tag=typo`, {exitCode})
    })
  }

  for (const line of [
    'snapshot create db clean',
    'pool create fresh',
    'job create db --id fresh --schedule 02:00 --storage nas',
  ]) {
    it(`repeats "${line}"`, async () => {
      await homelab.run(`${line} --if-not-exists`)
      expect(await homelab.json(`${line} --if-not-exists`)).to.include({changed: false})
      await homelab.run(line, {exitCode: 6})
    })
  }

  for (const line of [
    'vm delete gone',
    'snapshot delete db gone',
    'snapshot delete gone clean',
    'backup delete gone@latest',
    'backup delete db@2020-01-01',
    'pool delete gone',
    'user delete gone@pve',
    'job delete gone',
    'iso delete gone.iso',
    'storage remove gone',
    'ha rule delete gone',
    'sdn zone delete gone',
    'vm nic remove db net7',
    'vm disk remove db scsi7',
    'acl remove /vms --role PVEAuditor --user root@pam',
    'backup delete nas:backup/vzdump-qemu-100-2020_01_01-00_00_00.vma.zst',
  ]) {
    it(`skips "${line}" with --if-exists`, async () => {
      expect(await homelab.json(`${line} --yes --if-exists`)).to.include({changed: false})
      await homelab.run(`${line} --yes`, {exitCode: 5})
    })
  }

  it('deletes the guests that exist among several', async () => {
    await homelab.run('vm delete gone 103 --if-exists --yes')
    expect(guests().has('103')).to.equal(false)
  })

  it('does not take a guest that may be hidden for absent', async () => {
    homelab.cluster.intercept = (request) => (request.path === '/access/permissions' ? answer({'/vms': {}}) : undefined)
    await homelab.run('vm delete gone --if-exists --yes', {exitCode: 4})
  })

  it('needs only the privileges that list all backups to skip an absent one', async () => {
    const deleteWith = async (guestPrivileges: object, exitCode: number) => {
      const held = {'/storage': {'Datastore.AllocateSpace': 1}, '/vms': guestPrivileges}
      homelab.cluster.intercept = (request) => (request.path === '/access/permissions' ? answer(held) : undefined)
      await homelab.run('backup delete gone@latest --if-exists --yes', {exitCode})
    }

    await deleteWith({'VM.Backup': 1}, 0)
    await deleteWith({'VM.Audit': 1}, 4)
  })

  it('does not take a guest of an offline node for absent', async () => {
    const nameless = {id: 'qemu/900', type: 'qemu', vmid: 900, node: 'pve9', status: 'unknown'}
    homelab.cluster.intercept = (request) => (request.path === '/cluster/resources' ? answer([nameless]) : undefined)
    for (const line of ['vm delete gone', 'snapshot delete gone clean', 'backup delete gone@latest']) {
      await homelab.run(`${line} --if-exists --yes`, {exitCode: 5})
    }
  })

  it('waits for a running backup with delete --force, but not for a stale lock', async () => {
    const {config, node} = guests().get('103')!
    guests().update('103', {config: {...config, lock: 'backup'}})
    await homelab.run('vm delete 103 --force --yes', {exitCode: 6})

    const upid = `UPID:${node}:00000001:00000001:00000001:vzdump::root@pam:`
    let reads = 0
    homelab.cluster.intercept = (request) => {
      if (request.path.endsWith('/103/config') && ++reads === 5) guests().update('103', {config})
      if (!request.path.endsWith('/tasks')) return undefined
      return answer([{upid, node, type: 'vzdump', id: '', user: 'root@pam', starttime: 1, pid: 1, pstart: 1}])
    }

    await homelab.run('vm delete 103 --force --yes --poll-interval 100ms')
    expect(guests().has('103')).to.equal(false)
  })

  it('runs the CI example twice, the second time after a cancelled run', async () => {
    const script = `homelab() { ${HOMELAB} "$@"; }; . docs/examples/ci/test-vm.sh`
    const env = {...homelab.cluster.env, HOME: homelab.folder.path, PATH: process.env['PATH']}
    const runExample = () => promisify(execFile)('sh', ['-c', script], {env})
    await runExample()
    await homelab.run('vm create ci-test ubuntu-22.04 --tag ci')
    await homelab.run('snapshot create ci-test clean')
    expect((await runExample()).stdout).to.contain('snapshot clean already exists')
    await homelab.run('vm show ci-test', {exitCode: 5})
  }).timeout(180_000)
})

describe('the commands that create or delete', () => {
  const exempt = [
    // These succeed without a flag if there is nothing to do.
    /:(tag|ha|pool):(add|remove)$|:acl:add$|:storage:add/,
    // These have no name that would identify the target of an earlier run.
    /:(disk|nic):add$|:firewall:rule:|:api:delete$/,
  ]

  it('have --if-not-exists or --if-exists', async () => {
    const config = await configuration()
    expect(config.commands).not.to.have.length(0)
    for (const command of config.commands) {
      const {id} = command
      if (!/^(proxmox|context):/.test(id) || exempt.some((pattern) => pattern.test(id))) continue
      if (!/:(create|add|clone|delete|remove)(:|$)/.test(id) || command.hidden) continue

      const {flags} = await command.load()
      expect(flags, id).to.have.property(/:(delete|remove)$/.test(id) ? 'if-exists' : 'if-not-exists')
    }
  })
})
