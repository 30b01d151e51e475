import {expect} from 'chai'
import {ok} from 'neverthrow'
import {checkUnits, unitBaseline} from '../../../../src/autopilot/updates/units.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const BEFORE = `nginx.service loaded active running A web server
stack.service loaded active exited A Compose project
broken.service loaded failed failed Has never worked
apt-daily.service loaded inactive dead Daily apt download activities
container-getty@1.service loaded active running Container Getty on /dev/tty1`

describe('systemd units after an update', () => {
  /** @param properties of the units, separated by commas */
  const check = (after: string, properties: Readonly<Record<string, string>> = {}) => {
    const show = (names: readonly string[]) =>
      names.map((name) => `Id=${name},${properties[name] ?? ''}`.replaceAll(',', '\n')).join('\n\n')
    const execute = async (_script: string, args?: readonly string[]) => ok(args ? show(args.slice(1)) : after)
    return checkUnits(execute, expectOk(unitBaseline(BEFORE)))
  }

  it('a unit that ran before and has failed now fails the update', async () => {
    const failed = expectErr(
      await check('● nginx.service loaded failed failed x\nstack.service loaded failed failed x'),
    )
    expect(failed).to.include({message: 'nginx.service has failed, stack.service has failed', isDoubtful: false})
  })

  it('a unit that waits for its restart must be seen again', async () => {
    const failed = expectErr(await check('nginx.service loaded activating auto-restart x'))
    expect(failed).to.include({message: 'nginx.service keeps restarting', isDoubtful: true})
  })

  it('unknown or missing output of systemctl is not taken for healthy units', async () => {
    expect(expectOk(unitBaseline(''))).to.deep.equal({running: []})
    expectErr(unitBaseline('[{"unit":"nginx.service"}]'))
    expect(expectErr(await check(''))).to.include({isDoubtful: true})
  })

  it('units that did not run before, and terminals, do not fail an update', async () => {
    expectOk(await check(BEFORE))
    expectOk(await check('apt-daily.service loaded failed failed x\ncontainer-getty@1.service loaded failed failed x'))
  })

  const STOPPED = 'nginx.service loaded inactive dead x'
  for (const [what, properties, fails] of [
    ['an enabled unit', 'UnitFileState=enabled,TriggeredBy=', true],
    ['an instance that a generator has enabled', 'UnitFileState=enabled-runtime', true],
    ['an init script', 'UnitFileState=generated,WantedBy=multi-user.target', true],
    ['a unit whose socket has stopped too', 'UnitFileState=enabled,TriggeredBy=dead.socket', true],
    ['a unit with a listening socket', 'UnitFileState=enabled,TriggeredBy=dead.socket live.socket', false],
    ['a disabled unit', 'UnitFileState=disabled', false],
    ['a static unit', 'UnitFileState=static', false],
    ['an idle D-Bus service', 'UnitFileState=enabled,Type=dbus,WantedBy=', false],
    ['a job for the first boot', 'UnitFileState=enabled,Type=oneshot,ConditionResult=no', false],
  ] as const) {
    it(`${what} that is inactive now ${fails ? 'fails' : 'does not fail'} the update`, async () => {
      const sockets = {'dead.socket': 'ActiveState=inactive', 'live.socket': 'ActiveState=active'}
      const checked = await check(STOPPED, {'nginx.service': properties, ...sockets})
      expect(
        checked.match(
          () => undefined,
          ({message}) => message,
        ),
      ).to.equal(fails ? 'nginx.service has stopped' : undefined)
    })
  }

  it('units that the update has removed do not fail it', async () => {
    expectOk(await check('nginx.service not-found inactive dead x\nstack.service masked inactive dead x'))
  })
})
