import fs from 'node:fs'
import http from 'node:http'
import type {AddressInfo} from 'node:net'
import path from 'node:path'
import {expect} from 'chai'
import {systemClock} from '../../../src/domain/time/clock.js'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {runCommand, type RunOutcome} from '../../helpers/cli/run-command.js'

type Awaitable<T> = Promise<T> | T

/**
 * A host with one running guest. The methods inspect and change the host directly, never through the driver under test. They take
 * the name that a guest has on the host.
 */
interface HypervisorFixture {
  /** The entry of the guest under `services:`, without `update` and `health_checks`. The host knows the guest by the same `name`. */
  readonly service: {readonly name: string; readonly type: string; readonly [key: string]: unknown}
  /** The flags with which `autopilot init` finds the guest, such as `['--host', 'localhost']`. */
  readonly initFlags: readonly string[]
  /** The name under which `status --lost` knows the host. */
  readonly host: string
  /** Settings to add to the `backup` section. By default, backups go to an archive folder, and copies to a restic repository. */
  readonly backup?: object
  /** Further top-level sections of the config file. */
  readonly config?: object
  /** Environment variables for the commands. */
  readonly env?: Readonly<Record<string, string>>
  /** Lists the names of all guests. On a shared host, it lists those whose name contains the name of the service. */
  guests(): Awaitable<readonly string[]>
  isRunning(guest: string): Awaitable<boolean>
  /** Lists the names of the snapshots of a guest. */
  snapshots(guest: string): Awaitable<readonly string[]>
  /** Writes up to 20 letters and digits to the disk that the guest currently uses, whether or not it is running. */
  write(guest: string, text: string): Awaitable<void>
  /** Reads that text from the disk that the guest currently uses. */
  read(guest: string): Awaitable<string>
  /** Deletes all guests, including restored ones, and stops the host. */
  remove(): Awaitable<void>
}

/** @param folder the config folder of the commands, for files such as passwords and plugins */
export type StartFixture = (folder: ConfigFolder) => Awaitable<HypervisorFixture>

/** The text on the disk after the update, with which the application fails its health check. */
const BROKEN = 'broken'
/** The pause between two health checks after an update, and the time after which the autopilot gives up. */
const SETTLE = {pauseMs: 5000, limitMs: 301_000}

/** An update plugin that asks the test to break the application. */
const updatePlugin = (port: number): string => String.raw`#!/bin/bash
if grep -q '"action":"updates"'; then
  echo '{"updates": [{"name": "app"}]}'
else
  exec 3<>/dev/tcp/127.0.0.1/${port}
  printf 'POST / HTTP/1.0\r\n\r\n' >&3
  grep -q ' 200 ' <&3 && echo '{}'
fi
`

/**
 * Defines the tests that every hypervisor driver must pass. They run the real commands, share one host, and build on each other.
 */
export function hypervisorContract(title: string, start: StartFixture): void {
  describe(`the hypervisor contract: ${title}`, () => {
    let folder: ConfigFolder
    let fixture: HypervisorFixture
    let guest: string
    let guestsAtStart: readonly string[]
    /** How far the clock of the commands is ahead. */
    let skippedMs = 0

    before(async () => {
      folder = new ConfigFolder()
      fixture = await start(folder)
      guest = fixture.service.name
      guestsAtStart = await fixture.guests()
    })

    after(async () => {
      await fixture?.remove()
      folder.remove()
    })

    const at = (name: string): string => path.join(folder.path, name)

    async function run(argv: readonly string[], exitCode = 0, sleep = systemClock.sleep): Promise<RunOutcome> {
      const outcome = await runCommand(['autopilot', ...argv, '--json'], {
        configDir: folder.path,
        env: {HOME: folder.path, ...fixture.env},
        runtime: {now: () => Date.now() + skippedMs, sleep},
      })
      expect(outcome.exitCode, `${argv.join(' ')}\n${outcome.stdout}${outcome.stderr}`).to.equal(exitCode)
      return outcome
    }

    function configure(service: object = {}): void {
      const copies = [{name: 'attic', repository: at('attic'), place: 'attic', schedule: 'sun 05:00'}]
      const config = {
        backup: {root: at('backups'), backend: 'files', export_cluster: false, copies, ...fixture.backup},
        ...fixture.config,
        monitoring: {failure_threshold: 1, timeout: '2m'},
        services: [{...fixture.service, ...service}],
      }
      folder.write('homelab-autopilot.yaml', JSON.stringify(config))
    }

    async function health(exitCode: number, ...flags: string[]): Promise<string> {
      return (await run(['check', guest, ...flags], exitCode)).json()[0].state
    }

    async function expectGuests(...added: readonly string[]): Promise<void> {
      expect(await fixture.guests()).to.have.members([...guestsAtStart, ...added])
    }

    it('init finds the guest, and writes a config file that monitors it', async () => {
      await run(['init', '--yes', '--backend', 'files', '--root', at('backups'), ...fixture.initFlags])
      expect(await health(0)).to.equal('up')
      configure()
      await run(['validate'])
    })

    it('stop shuts the guest down, which is an outage only for another installation', async () => {
      await run(['stop', guest])
      expect(await fixture.isRunning(guest)).to.equal(false)
      expect(await health(0)).to.equal('stopped')
      fs.copyFileSync(at('homelab-autopilot.yaml'), at('other.yaml'))
      expect(await health(10, '--file', at('other.yaml'))).to.equal('down')
    })

    it('start starts the guest, and its health check passes', async () => {
      await run(['start', guest])
      expect(await fixture.isRunning(guest)).to.equal(true)
      expect(await health(0)).to.equal('up')
    })

    it('a backup leaves the guest running, unchanged and without snapshots', async () => {
      await fixture.write(guest, 'saved')
      await run(['backup', 'run', guest])
      expect(await fixture.isRunning(guest)).to.equal(true)
      expect(await fixture.read(guest)).to.equal('saved')
      expect(await fixture.snapshots(guest)).to.deep.equal([])
      await fixture.write(guest, 'newer')
    })

    it('the backup is copied to a restic repository, and status reports both as ok', async () => {
      await run(['backup', 'copy'])
      expect(fs.readdirSync(at('attic/snapshots'))).not.to.have.length(0)
      const status = (await run(['status', guest])).json()
      expect(status.backup).to.equal('ok')
      expect(status.copies[0]).to.include({place: 'attic', state: 'ok'})
    })

    it('status --lost HOST reports the guest as lost, and names a backup that survives', async () => {
      const [survivor] = (await run(['status', guest, '--lost', fixture.host])).json()
      expect(survivor).to.include({service: guest, isThere: false, state: 'ok'})
      expect(survivor.place).to.be.oneOf(['attic', 'backup'])
    })

    it('a restore test passes, and leaves no guest behind', async () => {
      const [result] = (await run(['backup', 'test', guest])).json().results
      expect(result.result).to.equal('booted')
      expect(result.phases).to.include.keys('restore', 'boot')
      await expectGuests()
      expect(await fixture.isRunning(guest)).to.equal(true)
      expect(await fixture.read(guest)).to.equal('newer')
    })

    it('a restore creates the stopped guest NAME-restored, and does not touch the original', async () => {
      await run(['backup', 'restore', guest, '--yes'])
      await expectGuests(`${guest}-restored`)
      expect(await fixture.read(`${guest}-restored`)).to.equal('saved')
      expect(await fixture.isRunning(`${guest}-restored`)).to.equal(false)
      expect(await fixture.read(guest)).to.equal('newer')
      expect(await fixture.isRunning(guest)).to.equal(true)
    })

    it('a restore from the copy creates a guest with its own disk under the name given with --as', async () => {
      await run(['backup', 'restore', guest, '--from', 'attic', '--as', `${guest}-copy`, '--yes'])
      await expectGuests(`${guest}-restored`, `${guest}-copy`)
      expect(await fixture.read(`${guest}-copy`)).to.equal('saved')
      await fixture.write(`${guest}-copy`, 'clone')
      expect(await fixture.read(guest)).to.equal('newer')
      expect(await fixture.read(`${guest}-restored`)).to.equal('saved')
    })

    it('a restore in place brings back the saved data, and the guest starts', async () => {
      await run(['stop', guest])
      await run(['backup', 'restore', guest, '--in-place', '--yes'])
      expect(await fixture.read(guest)).to.equal('saved')
      await expectGuests(`${guest}-restored`, `${guest}-copy`)
      expect(await fixture.read(`${guest}-copy`)).to.equal('clone')
      await run(['start', guest])
      expect(await fixture.isRunning(guest)).to.equal(true)
    })

    it('an update that breaks the guest is rolled back to its snapshot', async () => {
      const application = await startApplication(fixture, guest)
      const {port} = application.server.address() as AddressInfo
      folder.write('plugins.d/break-app', updatePlugin(port), 0o755)
      configure({
        update: {strategy: 'plugin', watch: '0s', plugin: 'break-app'},
        health_checks: [{type: 'http', url: `http://127.0.0.1:${port}/`}],
      })
      await fixture.write(guest, 'beforeupdate')
      // Only the pauses between health checks are skipped, during which no program is running.
      const skipSettling = async (milliseconds: number, signal?: AbortSignal): Promise<void> => {
        if (milliseconds !== SETTLE.pauseMs) return systemClock.sleep(milliseconds, signal)
        if ((await fixture.read(guest)) === BROKEN) skippedMs += SETTLE.limitMs
      }

      try {
        const [result] = (await run(['update', guest], 11, skipSettling)).json().results
        expect(result.error.code).to.equal('rolled-back')
      } finally {
        application.server.close()
      }

      expect(application.snapshotsAtUpdate).to.have.length(1)
      expect(await fixture.read(guest)).to.equal('beforeupdate')
      expect(await fixture.isRunning(guest)).to.equal(true)
    })
  })
}

/** Stands for an application in the guest. GET is its health check, and POST installs an update that breaks it. */
async function startApplication(fixture: HypervisorFixture, guest: string) {
  const snapshotsAtUpdate: string[] = []
  const server = http.createServer(async (request, response) => {
    if (request.method === 'POST') {
      snapshotsAtUpdate.push(...(await fixture.snapshots(guest)))
      await fixture.write(guest, BROKEN)
    } else if ((await fixture.read(guest)) === BROKEN) {
      response.statusCode = 503
    }

    response.end()
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  return {server, snapshotsAtUpdate}
}
