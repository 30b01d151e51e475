import {expect} from 'chai'
import {err, ok} from 'neverthrow'
import {unusedUpdateExcept, withUpdateRule} from '../../../../src/autopilot/config/update-rule.js'
import type {Updater} from '../../../../src/autopilot/core/settings/update.js'
import {Updaters} from '../../../../src/autopilot/platforms/updaters.js'
import {initQuestions} from '../../../../src/autopilot/setup/init/questions.js'
import {detectingInstaller} from '../../../../src/autopilot/updates/detected.js'
import {ProgramInstaller} from '../../../../src/autopilot/updates/installer.js'
import {updateOverview} from '../../../../src/autopilot/updates/overview.js'
import {UpdateRuns} from '../../../../src/autopilot/updates/update.js'
import {failure, type Failure} from '../../../../src/domain/failure.js'
import {systemClock} from '../../../../src/domain/time/clock.js'
import {DAY_MS, JobLab, RUN_OPTIONS, serviceNamed} from '../../../helpers/autopilot/job-lab.js'
import type {StubAutopilot} from '../../../helpers/autopilot/stub-autopilot.js'
import {expectOk} from '../../../helpers/result.js'

const OWN = {strategy: 'apk', snapshot: false, restart: true} as const

describe('the rule for updates', () => {
  it('gives guests and projects a strategy, except those with their own key, an exception or a twin', () => {
    const services = [
      serviceNamed('shop', {type: 'docker', compose: '/srv/shop'}),
      serviceNamed('db', {type: 'vm', vmid: 100}),
      serviceNamed('db-again', {type: 'vm', vmid: 100}),
      serviceNamed('dns', {type: 'lxc', update: OWN}),
      serviceNamed('router', {type: 'vm', vmid: 101}),
      serviceNamed('wiki', {type: 'docker', compose: '/srv/wiki'}),
      serviceNamed('deleted', {type: 'vm', isGone: true}),
      serviceNamed('server', {type: 'host'}),
    ]
    const ruled = withUpdateRule(services, {except: ['101', 'wiki', 'dns']}, {})
    expect(ruled.map(({update, whyNotUpdated}) => update?.strategy ?? whyNotUpdated)).to.deep.equal([
      'compose',
      'detected',
      'it is the same guest as db',
      'apk',
      'updates.except lists it',
      'updates.except lists it',
      undefined,
      undefined,
    ])
    expect(withUpdateRule(services, undefined, {})).to.deep.equal(services)
  })

  it('warns about a mistyped name in updates.except', () => {
    expect(unusedUpdateExcept({except: ['db', 'dbb', '101', 'tag=test']}, [{name: 'db'}], [])).to.deep.equal([
      'updates.except lists dbb, but no service has that name',
    ])
  })

  it('uses the package manager that a guest reports, and skips a guest without one, and a file server', async () => {
    const installerFor = (answer: string) => {
      const execute = async () => ok(answer)
      return detectingInstaller(
        execute,
        (strategy) => new ProgramInstaller(execute, {strategy}, 'db', systemClock, undefined),
      )
    }

    const alpine = installerFor('apk 1234\n')
    expect([expectOk(await alpine.whySkipped!()), alpine.isAllOrNothing?.()]).to.deep.equal([undefined, true])
    expect(expectOk(await installerFor('none 1234\n').whySkipped!())).to.equal('it is not updated with apt, dnf or apk')
    expect(expectOk(await installerFor('apt 1234 shares\n').whySkipped!())).to.contain('it runs an NFS or SMB server')
  })

  it('the wizard asks about updates without a cluster, if it has a Docker host', () => {
    const questions = initQuestions(
      undefined,
      {args: {}, argv: [], flags: {}},
      [],
      async () => undefined,
      () => false,
    )
    const asked = questions.filter(({key}) => key === '--updates')
    expect(asked.map(({when}) => [when?.({'--host': ['localhost']}), when?.({})])).to.deep.equal([[true, false]])
  })

  describe('a project that cannot be checked', () => {
    const service = serviceNamed('shop', {backup: false, update: {...OWN, strategy: 'compose', isByRule: true}})
    let lab: JobLab

    async function updateWith(failed: Failure): Promise<void> {
      lab = await JobLab.create()
      lab.configure({services: [service]})
      const updater: Partial<Updater> = {available: async () => err(failed)}
      const autopilot = lab.autopilot as StubAutopilot
      autopilot.with(Updaters, {of: async () => ok(updater)})
      await new UpdateRuns(autopilot).start([service], RUN_OPTIONS)
    }

    it('a refused project is listed with its reason, and sends no alert', async () => {
      await updateWith(failure('refused', 'its files are not trusted'))
      expect([lab.autopilot.state.lastStep('shop', 'update')?.outcome, await lab.messages()]).to.deep.equal(['ok', []])
      expect(updateOverview(lab.autopilot)[0]?.reason).to.equal('its files are not trusted')
    })

    it('a scheduled update that would lose data alerts once, and an update by hand does not end that alert', async () => {
      await updateWith(failure('refused', 'it would lose photos', {details: {reason: 'would-lose-data'}}))
      expect(await lab.alerts()).to.deep.equal([])

      const alerts: string[] = []
      for (const isScheduled of [true, true, false, true]) {
        lab.clock.advance(DAY_MS)
        await new UpdateRuns(lab.autopilot).start([service], {...RUN_OPTIONS, isScheduled})
        alerts.push(...(await lab.alerts()))
      }

      expect(alerts.map((text) => text.split('\n')[0])).to.deep.equal(['update_failed shop: it would lose photos'])
    })

    it('the refusal of an update that would lose data is not introduced a second time', async () => {
      await updateWith(failure('refused', 'cannot update shop', {details: {reason: 'would-lose-data'}}))
      expect(lab.autopilot.state.lastStep('shop', 'update')?.result?.warnings).to.deep.equal(['cannot update shop'])
    })

    it('a failed pull still fails the update of a project under the rule', async () => {
      await updateWith(failure('task-failed', 'cannot pull'))
      expect(lab.autopilot.state.lastStep('shop', 'update')?.outcome).to.equal('failed')
    })
  })
})
