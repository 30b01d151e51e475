import {expect} from 'chai'
import {optionText} from '../../../src/domain/job/job.js'
import {demoBackups} from '../../../src/simulator/fixtures/demo-backups.js'
import {useHomelab} from '../../helpers/fixture.js'

const POLICY = 'keep-daily=7,keep-weekly=4'

describe('changing the retention of backups', () => {
  // The VM db has five daily backups on nas.
  const options = {vmid: '100', storage: 'nas', 'prune-backups': POLICY}
  const backupJobs = [{id: 'nightly', schedule: '02:00', pastRuns: 5, options}]
  const homelab = useHomelab({cluster: {fixture: {...demoBackups, backupJobs}}})

  const policy = () =>
    optionText(
      'prune-backups',
      homelab.cluster.simulator.world.store.of('backupJobs').get('nightly')?.['prune-backups'],
    )
  const backups = () =>
    [...homelab.cluster.simulator.world.store.of('volumes').values()].filter(({volid}) =>
      volid.startsWith('nas:backup/'),
    )

  /** Runs a command that needs a confirmation, without a terminal. */
  async function asks(line: string): Promise<string> {
    homelab.cluster.requests.length = 0
    const {stderr} = await homelab.run(line, {exitCode: 2})
    expect(stderr).to.contain('--yes')
    expect(homelab.cluster.requests.filter(({method}) => method !== 'GET')).to.deep.equal([])
    return stderr
  }

  async function setNodePolicy(node: string, rules: string): Promise<void> {
    const data = JSON.stringify({'prune-backups': rules})
    await homelab.cluster.simulator.faults.add({
      kind: 'answer',
      path: `/nodes/${node}/vzdump/defaults`,
      times: 'always',
      data,
    })
  }

  it('changes one rule of a job, and replaces the policy only with --keep', async () => {
    await homelab.run('job set nightly --keep-daily 14')
    expect(policy()).to.equal('keep-daily=14,keep-weekly=4')
    await homelab.run('job set nightly --keep keep-last=30')
    expect(policy()).to.equal('keep-last=30')
    await homelab.run('job set nightly --keep-last 0')
    expect(policy()).to.equal('keep-all=1')
  })

  it('does not warn about a job that leaves, if the other one keeps as much or is deleted too', async () => {
    await homelab.run('job create db --id second --schedule 04:00 --storage nas --keep-last 100')
    await homelab.run('job set nightly --disable')
    await homelab.run('job set nightly --enable --yes')
    await homelab.run("job set second --schedule '*/6:00' --keep-last 16")
    expect((await homelab.run('job delete nightly second --yes')).output).not.to.contain('deletes')
  })

  it('changes one rule of the policy that a job inherits from its storage, or else from its node', async () => {
    await setNodePolicy('pve1', 'keep-last=20')
    await homelab.run('job set nightly --unset keep')
    await homelab.run('job set nightly --keep-daily 14')
    expect(policy()).to.equal('keep-daily=14,keep-last=20')
    await homelab.run('storage set nas prune-backups=keep-last=30')
    await homelab.run('job set nightly --unset keep')
    await homelab.run('job set nightly --keep-daily 14')
    expect(policy()).to.equal('keep-daily=14,keep-last=30')
  })

  it('refuses to change one rule if the nodes of a job have different policies', async () => {
    await homelab.run('job set nightly --unset keep --add git')
    await setNodePolicy('pve2', 'keep-last=20')
    const {stderr} = await homelab.run('job set nightly --keep-daily 14 --yes', {exitCode: 8})
    expect(stderr).to.contain('keep-all=1 and keep-last=20').and.contain('--keep ')
  })

  it('announces exactly the backups that the next run of a job deletes', async () => {
    const [first, second] = backups().toSorted((a, b) => a.ctime - b.ctime)
    await homelab.run(`backup protect ${first!.volid}`)
    const date = new Date(second!.ctime * 1000).toLocaleDateString('sv-SE')
    const warning = `deletes 3 backups on nas that would otherwise be kept, back to ${date}`
    expect(await asks('job set nightly --keep keep-last=2')).to.contain(warning)
    expect((await homelab.run('job set nightly --keep keep-last=2 --dry-run')).output).to.contain(warning)
    await homelab.run('job set nightly --keep keep-last=2 --yes')
    await homelab.run('job run nightly')
    expect(backups()).to.have.length(5 + 1 - 3)
  })

  it('does not ask if a smaller policy keeps all backups of the guests of the job', async () => {
    await homelab.run('job set nightly --keep-daily 6 --keep-weekly 0')
    await homelab.run('job set nightly git --keep-daily 1')
  })

  it("asks before a storage's policy applies to backups that it would delete", async () => {
    expect(await asks('storage set nas prune-backups=keep-last=2')).to.contain('4 backups on nas')
    await homelab.run('storage set nas prune-backups=keep-last=2 --yes')
    expect(await asks('job set nightly --unset keep')).to.contain('4 backups on nas')
    await homelab.run('job set nightly --storage local --unset keep')
    expect(await asks('job set nightly --storage nas')).to.contain('4 backups on nas')
  })

  it("asks before a storage falls back to a node's smaller policy", async () => {
    await homelab.run('storage set nas prune-backups=keep-all=1')
    await setNodePolicy('pve1', 'keep-last=1')
    expect(await asks('storage set nas --unset prune-backups')).to.contain('5 backups on nas')
  })

  const UNSEEN = {
    'the storage is offline': () => homelab.cluster.simulator.faults.add({kind: 'storage-offline', storage: 'nas'}),
    'the storage is disabled': () => homelab.run('storage disable nas'),
    'the list is denied': () =>
      homelab.cluster.simulator.faults.add({
        kind: 'fail',
        status: 403,
        times: 'always',
        path: '/nodes/*/storage/nas/prunebackups',
      }),
  }
  for (const [reason, hide] of Object.entries(UNSEEN)) {
    it(`asks whenever a policy keeps less while ${reason}`, async () => {
      await hide()
      await homelab.run('job set nightly --keep-daily 14')
      expect(await asks('job set nightly --keep-daily 13')).to.contain('cannot be listed')
      expect(await asks('storage set nas prune-backups=keep-last=99')).to.contain('cannot be listed')
    })
  }

  it('warns in apply, with the policy that a job inherits from a storage in the same plan', async () => {
    const documents = ['kind: storage\nname: nas\nkeep: keep-last=2', 'kind: backup-job\nname: nightly\nkeep: null']
    const file = homelab.folder.write('cluster.yaml', documents.join('\n---\n'))
    const {output} = await homelab.run(`apply -f ${file} --dry-run`)
    expect(output.match(/deletes 4 backups on nas/g)).to.have.length(2)
  })

  const SECOND = 'job create db --id second --schedule hourly --storage nas'

  it('does not ask for a second job that deletes nothing', async () => {
    await homelab.run(`${SECOND} --keep ${POLICY}`)
    await homelab.run('job create db --schedule hourly --storage local --keep-last 1')
    await homelab.run('job create --all --exclude db --schedule hourly --storage nas --keep-last 1')
    await homelab.run('job create --all --node pve3 --schedule hourly --storage nas --keep-last 1')
  })

  it('asks when a job starts to prune a guest, and not again for other changes', async () => {
    await homelab.run('job create git --id second --schedule hourly --storage nas --keep-last 2')
    for (const flags of ['--add db', '--all', 'db']) {
      expect(await asks(`job set second ${flags}`)).to.contain('deletes 5 backups on nas')
    }

    await homelab.run('job set second --add db --yes')
    await homelab.run('job set second --comment frequent')
    await homelab.run('job set nightly --keep keep-last=3')
  })

  it('asks about a disabled job when it is enabled or run', async () => {
    await homelab.run(`${SECOND} --keep-last 2 --disable`)
    expect(await asks('job set second --enable')).to.contain('deletes 5 backups on nas')
    expect(await asks('job run second')).to.contain('backups on nas that would otherwise be kept')
  })

  it('judges the jobs of one file together', async () => {
    const job = (name: string, more: string) =>
      `kind: backup-job\nname: ${name}\nschedule: "03:00"\nstorage: nas\nvmids: [100]\nkeep: keep-last=2\n${more}`
    const write = (...documents: string[]) => homelab.folder.write('cluster.yaml', documents.join('\n---\n'))
    await homelab.run(`apply -f ${write(job('quiet', 'options: {remove: 0}'))} --yes`)
    expect(await asks(`apply -f ${write(job('first', ''))}`)).to.contain('deletes 5 backups on nas')

    const poolJob = 'kind: backup-job\nname: lab\nschedule: "03:00"\nstorage: nas\npool: fresh\nkeep: keep-last=1'
    const file = write('kind: pool\nname: fresh', poolJob, 'kind: vm\nvmid: 100\npool: fresh')
    expect(await asks(`apply -f ${file}`)).to.contain('deletes 5 backups on nas')
  })

  it('warns a guest that joins a pool if the jobs cannot be read', async () => {
    await homelab.run('pool create fresh')
    await homelab.cluster.simulator.faults.add({kind: 'fail', status: 403, times: 'always', path: '/cluster/backup'})
    expect((await homelab.run('pool add fresh db')).stderr).to.contain('may delete older backups')
  })

  it('warns before undo returns to a smaller policy', async () => {
    await homelab.run('job set nightly --keep keep-last=2 --yes')
    await homelab.run('job set nightly --keep-last 9')
    expect(await asks('undo')).to.contain('deletes 4 backups on nas')
  })
})
