import {expect} from 'chai'
import {shellLine, shellWord} from '../../../src/domain/text/shell-words.js'
import {useHomelab} from '../../helpers/fixture.js'
import {RELEASES} from '../../helpers/proxmox/releases.js'

const NIGHTLY = 'job create db dns --id nightly --schedule 02:00 --storage nas --keep keep-daily=7'

for (const pveVersion of RELEASES) {
  describe(`backup jobs, Proxmox VE ${pveVersion}`, () => {
    const homelab = useHomelab({cluster: {pveVersion}})
    const kept = () => homelab.cluster.simulator.world.store.of('backupJobs')
    const writes = () => homelab.cluster.requests.filter(({method}) => method !== 'GET').length

    it('changes a job whose storage is disabled, with a warning', async () => {
      await homelab.json(NIGHTLY)
      await homelab.run('api put /storage/nas -d disable=1')
      const result = await homelab.json('job set nightly --schedule 03:00')
      expect(result.warnings).to.deep.equal(['storage "nas" not found, disabled or not accessible'])
    })

    it('creates a job with guests by name, and lists and shows it so', async () => {
      expect(await homelab.json('job list')).to.deep.equal([])
      const {json, stderr} = await homelab.run(`${NIGHTLY} --json`)
      const result = json()
      expect(stderr).to.equal('')
      expect(result).to.deep.include({
        id: 'nightly',
        changed: true,
        enabled: true,
        schedule: '02:00',
        storage: 'nas',
        mode: 'snapshot',
        compress: 'zstd',
        keep: {daily: 7},
        notesTemplate: '{{guestname}}',
        all: false,
        exclude: [],
        warnings: [],
      })
      expect(result.guests).to.deep.equal([
        {vmid: 100, name: 'db', type: 'qemu', node: 'pve1'},
        {vmid: 200, name: 'dns', type: 'lxc', node: 'pve1'},
      ])
      expect(kept().get('nightly')).to.include({vmid: '100,200', schedule: '02:00', 'notes-template': '{{guestname}}'})
      const listed = await homelab.json('job list')
      expect(listed).to.have.length(1)
      expect(Date.parse(listed[0].nextRunAt)).to.be.greaterThan(Date.now() - 1000)
      const shown = await homelab.json('job show nightly')
      expect(shown.saves.map(({name}: {name: string}) => name)).to.deep.equal(['db', 'dns'])
      const people = await homelab.run('job list')
      expect(people.stdout).to.match(/nightly +yes +02:00 .* db, dns +nas +keep-daily=7/)
    })

    it('lists how each job ended the last time', async () => {
      // Otherwise the job could start by itself at the next minute.
      const {clock} = homelab.cluster.simulator.world
      await clock.advance(61 - (clock.now() % 60))
      await homelab.json('job create db --id often --schedule "*:0/1" --storage nas')
      await homelab.json('job create --all --id yearly --schedule "01-01 00:00" --storage nas')
      expect((await homelab.json('job list'))[0]).to.not.have.property('lastRun')
      const {tasks} = homelab.cluster.simulator.world
      tasks.start({node: 'pve1', type: 'vzdump', id: 100, user: 'root@pam'}, () => {
        throw new Error('job errors')
      })
      const [often, yearly] = await homelab.json('job list')
      expect(often.lastRun).to.include({state: 'failed'})
      expect(often.lastRun.upids).to.have.length(1)
      expect(yearly).to.not.have.property('lastRun')
      const people = await homelab.run('job list --columns id,result')
      expect(people.stdout).to.match(/^often +failed$/m)
    })

    it('a job gets a generated ID, accepts all guests or a pool, and warns about expected failures', async () => {
      const all = await homelab.run(
        'job create --all --exclude scratch,202 --schedule "sat 03:00" --storage nas --json',
      )
      expect(all.json().id).to.match(/^backup-[\da-f]{8}$/)
      expect(all.json().exclude.map(({name}: {name: string}) => name)).to.deep.equal(['scratch', 'playground'])
      expect(all.json()).to.include({all: true}).and.not.have.property('guests')
      expect(all.stderr).to.match(/warning: storage nas is not on node pve3: the job will fail there for .*ci/)
      const pool = await homelab.json('job create --pool lab --schedule "*/6:00" --storage local --disable')
      expect(pool).to.include({pool: 'lab', enabled: false})
      expect((await homelab.json(`job show ${pool.id}`)).saves.map(({name}: {name: string}) => name)).to.deep.equal([
        'scratch',
      ])
      const people = await homelab.run('job list --sort schedule')
      expect(people.stdout).to.contain('all but scratch, playground').and.contain('pool lab')
    })

    it('job creation warns about excluded disks', async () => {
      const guests = homelab.cluster.simulator.world.store.of('guests')
      const db = guests.get(100)!
      guests.update(100, {config: {...db.config, scsi1: 'local-lvm:vm-100-disk-1,backup=0,size=8G'}})
      await homelab.json(NIGHTLY)
      const [saved] = (await homelab.json('job show nightly')).saves
      expect(saved.excludedDisks).to.deep.equal([
        {key: 'scsi1', volume: 'local-lvm:vm-100-disk-1', reason: 'backup=no'},
      ])
    })

    it('a dry run of a job sends nothing, and shows its next run', async () => {
      const result = await homelab.json(`${NIGHTLY} --dry-run`)
      expect(result).to.include({dryRun: true, id: 'nightly'})
      expect(result.nextRuns).to.have.length(3)
      expect(result.changes).to.deep.include({key: 'vmid', after: '100,200'})
      expect(writes()).to.equal(0)
      const people = await homelab.run(`${NIGHTLY} --dry-run`)
      expect(people.stdout).to.match(/would create job nightly:\n(?:.*\n)*.*next runs: \d{4}-/)
    })

    it('a job update changes only the given settings', async () => {
      await homelab.json(`${NIGHTLY} --comment "every night"`)
      const result = await homelab.json('job set nightly --schedule 03:30 --keep-daily 14 --unset comment --disable')
      expect(result).to.deep.include({schedule: '03:30', keep: {daily: 14}, enabled: false, changed: true})
      expect(result).not.to.have.property('comment')
      expect(result.changes).to.deep.include.members([
        {key: 'schedule', before: '02:00', after: '03:30'},
        {key: 'comment', before: 'every night'},
      ])
      expect(result.guests).to.have.length(2)
      const sent = writes()
      const again = await homelab.json(
        'job set nightly --schedule 03:30 --disable --keep keep-daily=14 --unset comment',
      )
      expect(again).to.deep.include({changed: false, changes: []})
      expect(writes()).to.equal(sent)
    })

    it('a job update adds, removes and replaces guests, and switches to all guests and back', async () => {
      await homelab.json(NIGHTLY)
      const names = async (changes: string) => {
        const result = await homelab.json(`job set nightly ${changes}`)
        return result.guests?.map(({name}: {name: string}) => name)
      }

      expect(await names('--add git,proxy --remove db')).to.deep.equal(['dns', 'git', 'proxy'])
      expect(await names('git')).to.deep.equal(['git'])
      expect(await names('--all --exclude ci')).to.equal(undefined)
      expect(kept().get('nightly')).to.include({all: 1, exclude: '102'}).and.not.have.property('vmid')
      expect(await names('--pool lab --unset exclude')).to.equal(undefined)
      expect(kept().get('nightly')).to.include({pool: 'lab'})
      expect(kept().get('nightly')).not.to.have.any.keys('all', 'vmid', 'exclude')
      expect(await names('db')).to.deep.equal(['db'])
      expect(kept().get('nightly')).to.include({vmid: '100'}).and.not.have.property('pool')
    })

    it('names guests that are gone, and lets them be removed', async () => {
      await homelab.json(NIGHTLY)
      homelab.cluster.simulator.world.store.of('guests').delete(200)
      const [listed] = await homelab.json('job list')
      expect(listed.guests[1]).to.deep.equal({vmid: 200, missing: true})
      const result = await homelab.json('job set nightly --remove 200')
      expect(result.guests).to.have.length(1)
    })

    it('a job update detects a concurrent change', async () => {
      await homelab.json(NIGHTLY)
      homelab.cluster.intercept = ({method}) => {
        if (method === 'PUT') setImmediate(() => kept().update('nightly', {schedule: '05:00'}))
        return undefined
      }

      const result = await homelab.json('job set nightly --schedule 04:00', {exitCode: 6})
      expect(result.error.message).to.contain('schedule is 05:00')
    })

    it('job creation checks the result if the response is lost', async () => {
      let lost = 0
      homelab.cluster.intercept = ({method}) => (method === 'GET' || lost++ > 0 ? undefined : {drop: 'after'})
      const result = await homelab.json(NIGHTLY)
      expect(result).to.include({id: 'nightly', changed: true})
      lost = 0
      homelab.cluster.intercept = ({method}) => (method === 'GET' || lost++ > 0 ? undefined : {drop: 'before'})
      await homelab.json('job create db --id other --schedule daily --storage nas')
      expect(kept().has('other')).to.equal(true)
    })

    it('deletes one or several jobs after confirmation', async () => {
      await homelab.json(NIGHTLY)
      await homelab.json(NIGHTLY.replace('nightly', 'second'))
      const unasked = await homelab.json('job delete nightly', {exitCode: 2})
      expect(unasked.error.hint).to.contain('--yes')
      expect(await homelab.json('job delete nightly --dry-run')).to.deep.equal({id: 'nightly', dryRun: true})
      await homelab.json('job delete nightly secondd --yes', {exitCode: 5})
      expect(kept().size).to.equal(2)
      const both = await homelab.json('job delete nightly second --yes')
      expect(both.summary).to.deep.equal({ok: 2, failed: 0})
      expect(kept().size).to.equal(0)
    })

    const nightly = (changes: Readonly<Record<string, string>>): string[] => {
      const flags = {'--id': 'nightly', '--schedule': '02:00', '--storage': 'nas', ...changes}
      return ['create', 'db', ...Object.entries(flags).flat()]
    }

    for (const [exitCode, field, argv] of [
      [2, 'schedule', nightly({'--schedule': 'every tuesday'})],
      [2, 'schedule', nightly({'--schedule': '99:99'})],
      [2, 'schedule', nightly({'--schedule': '02-30 01:00'})],
      [2, 'id', nightly({'--id': '1st'})],
      [2, 'guest', [...nightly({}), '--all']],
      [2, 'guest', nightly({'--pool': 'lab'})],
      [2, 'exclude', nightly({'--exclude': 'git'})],
      [2, 'keep', nightly({'--keep': 'keep-everything=1'})],
      [2, 'notes', nightly({'--notes': '{{name}}'})],
      [2, 'guest', ['create', '--schedule', '02:00', '--storage', 'nas']],
      [2, undefined, ['create', 'db', '--storage', 'nas']],
      [5, 'storage', nightly({'--storage': 'nass'})],
      [8, 'storage', nightly({'--storage': 'local-lvm'})],
      [5, 'node', nightly({'--node': 'pve9'})],
      [5, undefined, ['create', 'nobody', '--schedule', '02:00', '--storage', 'nas']],
      [5, undefined, ['set', 'nightly', '--disable']],
      [5, undefined, ['show', 'nightly']],
      [5, undefined, ['delete', 'nightly', '--yes']],
    ] as const) {
      it(`refuses ${argv.join(' ')} before anything is sent`, async () => {
        const refused = await homelab.json(`job ${shellLine(argv)}`, {exitCode})
        expect(refused.error.details?.field, JSON.stringify(refused)).to.equal(field)
        expect(writes()).to.equal(0)
      })
    }

    describe('run', () => {
      const volumes = () =>
        [...homelab.cluster.simulator.world.store.of('volumes').values()].filter(({content}) => content === 'backup')

      it("job run backs up the job's guests with its options, and verifies that the backups exist", async () => {
        await homelab.json(
          'job create git proxy --id nightly --schedule 02:00 --storage nas --keep-last 1 --notes "of {{guestname}}" --disable',
        )
        const plan = await homelab.json('job run nightly --dry-run')
        expect(plan.results.map(({target}: {target: string}) => target)).to.deep.equal(['git', 'proxy'])
        expect(volumes()).to.have.length(0)
        const result = await homelab.json('job run nightly')
        expect(result.summary).to.deep.equal({ok: 2, failed: 0})
        expect(result.results[0]).to.include({target: 'git', node: 'pve2', storage: 'nas'})
        expect(volumes().map(({notes}) => notes)).to.have.members(['of git', 'of proxy'])
        const older = new Set(volumes().map(({volid}) => volid))
        // Backups are named by the second.
        const {clock} = homelab.cluster.simulator.world
        for (const second = clock.now(); clock.now() === second;) {
          await new Promise((resolve) => setTimeout(resolve, 20))
        }

        await homelab.json('job run nightly --yes')
        expect(volumes()).to.have.length(2)
        expect(volumes().some(({volid}) => older.has(volid))).to.equal(false)
      })

      it('job run reports deleted guests, and fails for guests that cannot be backed up', async () => {
        await homelab.json(NIGHTLY)
        await homelab.json('job set nightly --add ci')
        homelab.cluster.simulator.world.store.of('guests').delete(200)
        const {json, stderr} = await homelab.run('job run nightly --json', {exitCode: 9})
        const result = json()
        expect(stderr).to.match(/warning: .*deleted guests: 200/)
        expect(result.results.map(({ok, target}: {ok: boolean; target: string}) => [target, ok])).to.deep.equal([
          ['db', true],
          ['ci', false],
        ])
        homelab.cluster.simulator.world.store.of('guests').delete(100)
        homelab.cluster.simulator.world.store.of('guests').delete(102)
        await homelab.json('job run nightly', {exitCode: 5})
        await homelab.json('job run nightlyy', {exitCode: 5})
      })
    })

    describe('next', () => {
      it("lists the next runs of all jobs in order, by the nodes' clock", async () => {
        await homelab.json(NIGHTLY)
        await homelab.json('job create --pool lab --id lab --schedule "*/6:00" --storage nas')
        await homelab.json('job create git --id off --schedule 00:00 --storage nas --disable')
        const result = await homelab.json('job next --count 12')
        expect(result).to.have.length(12)
        const times = result.map(({at}: {at: string}) => at)
        expect(times).to.deep.equal([...times].sort())
        expect(new Set(result.map((run: {job: string}) => run.job))).to.deep.equal(new Set(['lab', 'nightly']))
        for (const run of result) {
          expect(run.timeZone).to.equal('Europe/Berlin')
          expect(run.localTime).to.match(run.job === 'lab' ? /T(00|06|12|18):00:00/ : /T02:00:00/)
          expect(Date.parse(run.localTime)).to.equal(Date.parse(run.at))
        }

        expect((await homelab.json('job next off --count 1'))[0]).to.include({job: 'off', storage: 'nas'})
        await homelab.json('job next none', {exitCode: 5})
        const people = await homelab.run('job next')
        expect(people.stdout).to.match(/ nightly +02:00 +db, dns +nas/)
      })

      it('lists nodes in other time zones separately', async () => {
        await homelab.json('job create db git --id nightly --schedule 02:00 --storage nas')
        const nodes = homelab.cluster.simulator.world.store.of('nodes')
        nodes.update('pve2', {timezone: 'America/New_York'})
        nodes.update('pve3', {timezone: 'Asia/Tokyo'})
        const result = await homelab.json('job next --count 4')
        expect(result.map(({nodes: where}: {nodes: string[]}) => where.join())).to.have.members([
          'pve1',
          'pve2',
          'pve1',
          'pve2',
        ])
        for (const run of result) expect(run.localTime).to.match(/T02:00:00/)

        expect(new Set(result.map(({at}: {at: string}) => at)).size).to.equal(4)
      })

      it('explains a schedule', async () => {
        const result = await homelab.json('job next --schedule "sat 03:00" --count 2')
        expect(result).to.have.length(2)
        expect(result[0].localTime).to.match(/T03:00:00/)
        expect(new Date(`${result[0].localTime.slice(0, 10)}T00:00:00Z`).getUTCDay()).to.equal(6)
        const refused = await homelab.json('job next --schedule sometimes', {exitCode: 2})
        // The suggested remedy must actually work.
        const [advice = ''] = String(refused.error.hint).split(';')
        const schedules = [...advice.matchAll(/"([^"]+)"/g)].map(([, schedule = '']) => schedule)
        expect(schedules).to.have.length.above(4)
        for (const schedule of schedules) {
          await homelab.json(`job next --schedule ${shellWord(schedule)} --count 1`)
        }
      })
    })

    it('refuses an existing job ID', async () => {
      await homelab.json(NIGHTLY)
      const result = await homelab.json(NIGHTLY, {exitCode: 6})
      expect(result.error.code).to.equal('already-exists')
    })
  })
}
