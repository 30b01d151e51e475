import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {setTimeout as sleep} from 'node:timers/promises'
import {expect} from 'chai'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {runCommand, type RunningCommand} from '../../helpers/cli/run-command.js'

/** A hypervisor whose guests are folders. The file `faults` can redefine each action. */
const PLUGIN = String.raw`#!/bin/bash
set -eo pipefail
read -r request
for key in action guest name pipe; do
  if [[ $request =~ \"$key\":\"([^\"]*)\" ]]; then declare "$key=${'$'}{BASH_REMATCH[1]}"; fi
done
cd "$HOME/guests"
ok() { echo '{}'; }
do_capabilities() { echo '{"actions": ["start", "stop", "components", "export", "cleanup", "import", "rename", "delete"]}'; }
do_services() { printf '{"guests": ['; for dir in */; do [ -d "$dir" ] && printf '%s{"name": "%s", "host": "xen1"}' "$comma" "${'$'}{dir%/}"; comma=,; done; echo ']}'; }
do_state() { if [ -e "$guest/on" ]; then echo '{"state": "running"}'; else echo '{"state": "stopped"}'; fi; }
do_start() { : >"$guest/on"; ok; }
do_stop() { rm "$guest/on"; ok; }
do_components() { echo '{"components": [{"name": "config"}, {"name": "disk"}]}'; }
pack() { tar -cS --format=posix -C "$guest" "$@"; }
do_export() { : >../snapshot; pack config disk >"$pipe"; ok; }
do_cleanup() { rm -f ../snapshot; ok; }
unpack() { mkdir "$guest"; { tee /dev/fd/3 <"$pipe" | tar -xi -C "$guest"; } 3>&1 | wc -c; }
do_import() { bytes=$(unpack); echo "{\"bytes\": $bytes}"; }
do_rename() { mv -T "$guest" "$name"; ok; }
do_delete() { rm -r "$guest"; ok; }
. ../faults
"do_$action"
`

/** Ways in which an export goes wrong, with the expected message. */
const BAD_EXPORTS: Readonly<Record<string, readonly [script: string, message: string]>> = {
  'never opens the pipe': ['ok', 'wrote no data to the archive pipe'],
  'writes an archive without files': ['tar -c -T /dev/null >"$pipe"; ok', 'the archive has no data for config, disk'],
  'cuts the archive in a file': [
    '{ pack config disk || true; } | head -c 99999 >"$pipe"; ok',
    'the archive is truncated',
  ],
  'cuts the archive between files': ['pack -b1 config | head -c -1024 >"$pipe"; ok', 'the archive is truncated'],
  'ignores that tar could not read a disk': [
    'pack config gone >"$pipe" || true; ok',
    'the archive has no data for disk',
  ],
  'writes two archives': ['pack config >"$pipe"; pack disk >"$pipe"; ok', 'the data consists of several tar archives'],
  'compresses the archive': ['pack -z config disk >"$pipe"; ok', 'not an uncompressed tar archive'],
  'dies after a complete archive': ['pack config disk >"$pipe"; kill -9 $$', 'was killed by SIGKILL'],
  'answers while its child still holds the pipe': [
    '{ pack -b1 config | head -c -1024; sleep 600; } >"$pipe" & ok',
    'exited while one of its child processes was still running',
  ],
  'hides a child that holds the pipe': ['sleep 600 >"$pipe" 2>&1 & ok', 'wrote no data to the archive pipe'],
}

const BAD_IMPORTS: Readonly<Record<string, readonly [script: string, message: string]>> = {
  'never opens the pipe': [`mkdir "$guest"; echo '{"bytes": 0}'`, 'the plugin read only 0 bytes'],
  'leaves the last byte in the pipe': [
    String.raw`mkdir "$guest"; bytes=$(head -c "$(($(cat ../size) - 1))" "$pipe" | wc -c); echo "{\"bytes\": $bytes}"`,
    'the plugin read only',
  ],
  'does not count the bytes': ['unpack >/dev/null; ok', 'check "bytes"'],
  'fails half-way': ['mkdir "$guest"; head -c 9999 "$pipe" >"$guest/disk"; echo full >&2; exit 1', 'plugin xen: full'],
  'creates no guest': [String.raw`echo "{\"bytes\": $(wc -c <"$pipe")}"`, 'does not exist'],
  'answers while its child still writes the disk': [
    String.raw`bytes=$(unpack); sleep 600 & echo "{\"bytes\": $bytes}"`,
    'still running',
  ],
}

describe('a hypervisor plugin', () => {
  const SAVED = randomBytes(300_000)
  let folder: ConfigFolder
  const at = (name: string): string => path.join(folder.path, name)
  const guests = (): string[] => fs.readdirSync(at('guests'))
  const diskOf = (guest: string): Buffer => fs.readFileSync(at(`guests/${guest}/disk`))
  const archives = (): string[] => fs.readdirSync(at('backups/web')).filter((name) => name.includes('.tar'))
  const fault = (action: string, script: string) => folder.write('faults', `do_${action}() { ${script}\n}\n`)

  function configure(service: object = {}): void {
    const backup = {root: at('backups'), compression: false, export_cluster: false}
    const services = [{name: 'web', type: 'plugin-guest', plugin: 'xen', ...service}]
    folder.write('homelab-autopilot.yaml', JSON.stringify({backup, services}))
  }

  function run(...argv: string[]): RunningCommand {
    return runCommand(['autopilot', ...argv, '--json'], {configDir: folder.path, env: {HOME: folder.path}})
  }

  async function succeed(...argv: string[]) {
    const outcome = await run(...argv)
    expect(outcome.exitCode, outcome.stdout).to.equal(0)
    return outcome.json()
  }

  async function failure(...argv: string[]): Promise<string> {
    const outcome = await run(...argv)
    expect(outcome.exitCode, outcome.stdout).not.to.equal(0)
    const {error, results} = outcome.json()
    return (error ?? results.find((result: {ok: boolean}) => !result.ok).error).message
  }

  const IN_PLACE = ['backup', 'restore', 'web', '--in-place', '--yes']

  async function backUpAndChange(): Promise<void> {
    const {results} = await succeed('backup', 'run')
    folder.write('size', String(results[0].sizeBytes))
    folder.write('guests/web/disk', 'newer')
  }

  function expectUntouched(): void {
    expect(guests()).to.deep.equal(['web'])
    expect(diskOf('web').toString()).to.equal('newer')
    expect(fs.existsSync(at('guests/web/on'))).to.equal(true)
  }

  function expectRestored(): void {
    expect(guests()).to.deep.equal(['web'])
    expect(diskOf('web').equals(SAVED)).to.equal(true)
    expect(fs.existsSync(at('guests/web/on'))).to.equal(true)
  }

  /** Interrupts a command once its plugin has written its PID, and waits for the end of that process. */
  async function interrupt(...argv: string[]): Promise<void> {
    const command = run(...argv)
    let hasEnded = false
    void command.then(() => (hasEnded = true))
    while (!hasEnded && !fs.statSync(at('pid'), {throwIfNoEntry: false})?.size) await sleep(10)
    command.signal('SIGINT')
    expect((await command).exitCode).to.equal(130)
    expect(fs.existsSync(`/proc/${folder.read('pid').trim()}`)).to.equal(false)
    expect(fs.existsSync(path.dirname(folder.read('pipe').trim()))).to.equal(false)
  }

  const HANG = 'echo "$pipe" >../pipe; echo $$ >../pid; sleep 600'

  beforeEach(() => {
    folder = new ConfigFolder()
    folder.write('plugins.d/xen', PLUGIN, 0o755)
    for (const name of ['faults', 'guests/web/on']) folder.write(name, '')

    folder.write('guests/web/config', 'memory=1')
    fs.writeFileSync(at('guests/web/disk'), SAVED)
    configure()
  })
  afterEach(() => folder.remove())

  for (const [mistake, [script, message]] of Object.entries(BAD_EXPORTS)) {
    it(`a plugin makes no backup if its export ${mistake}`, async () => {
      fault('export', `: >../snapshot; ${script}`)
      expect(await failure('backup', 'run')).to.contain(message)
      expect(archives()).to.deep.equal([])
      expect(fs.existsSync(at('snapshot'))).to.equal(false)
    })
  }

  it('a failed plugin import never replaces the original guest', async () => {
    await backUpAndChange()
    for (const [mistake, [script, message]] of Object.entries(BAD_IMPORTS)) {
      fault('import', script)
      expect(await failure(...IN_PLACE), mistake).to.contain(message)
      expectUntouched()
    }
  })

  it('a replica whose last byte is damaged never replaces the original guest', async () => {
    await backUpAndChange()
    const file = at(`backups/web/${archives()[0]}`)
    // The damage appears after the scan that precedes the restore.
    fault(
      'state',
      `printf x | dd of='${file}' bs=1 seek=$(($(cat ../size) - 1)) conv=notrunc status=none; echo '{"state": "running"}'`,
    )
    expect((await run(...IN_PLACE)).exitCode).to.equal(10)
    expectUntouched()
  })

  it('a plugin times out if its transfer stalls, but not while data moves', async () => {
    configure({timeout: '5s'})
    const slowly = 'for block in $(seq 0 30); do dd if=../all bs=10k skip=$block count=1 status=none; sleep 0.2; done'
    fault('export', `pack config disk >../all; ${slowly} >"$pipe"; ok`)
    await succeed('backup', 'run')
    fault('export', 'head -c 9999 ../all >"$pipe"; sleep 600')
    expect(await failure('backup', 'run')).to.equal('plugin xen: the program transferred no data for 5s')
  })

  it('Ctrl-C during an export kills the plugin, and then asks it to clean up', async () => {
    fault('export', `: >../snapshot; pack -b1 config >"$pipe"; ${HANG}`)
    await interrupt('backup', 'run')
    expect(fs.existsSync(at('snapshot'))).to.equal(false)
    expect(archives()).to.deep.equal([])
  })

  it('Ctrl-C during an import kills the plugin, and deletes the incomplete guest', async () => {
    await backUpAndChange()
    fault('import', `mkdir "$guest"; exec <"$pipe"; ${HANG}`)
    await interrupt(...IN_PLACE)
    expectUntouched()
    folder.write('faults', '')
    await succeed(...IN_PLACE)
    expectRestored()
  })

  const BROKEN_SWAPS: Readonly<Record<string, readonly [action: string, script: string]>> = {
    'before the first rename': ['rename', 'exit 1'],
    'between the renames': ['rename', '[ "$guest" = web ]; mv -T "$guest" "$name"; ok'],
    'at the start of the restored guest': ['start', 'ok'],
  }
  for (const [when, [action, script]] of Object.entries(BROKEN_SWAPS)) {
    it(`keeps both guests if a restore in place fails ${when}, and completes it without a second import`, async () => {
      await backUpAndChange()
      fault(action, script)
      await failure(...IN_PLACE)
      expect(guests().map((guest) => diskOf(guest).length)).to.have.members(['newer'.length, SAVED.length])
      expect(await failure('backup', 'run')).to.contain('was not completed')
      fault('import', 'exit 1')
      await succeed(...IN_PLACE)
      expectRestored()
    })
  }

  it('imports the backup again if the staged guest of an unfinished restore was deleted', async () => {
    await backUpAndChange()
    fault('rename', 'exit 1')
    await failure(...IN_PLACE)
    fs.rmSync(at(`guests/${guests().find((guest) => guest !== 'web')}`), {recursive: true})
    folder.write('faults', '')
    await succeed(...IN_PLACE)
    expectRestored()
  })

  it('does not replace a guest that keeps running after it was reported as stopped', async () => {
    await backUpAndChange()
    fault('stop', 'ok')
    expect(await failure(...IN_PLACE)).to.equal('plugin xen reported success for stop, but web is running')
    expectUntouched()
  })

  it('reports a component that is left out, and keeps the replaced guest that still has it', async () => {
    const components = [{name: 'config'}, {name: 'disk'}, {name: 'sdb', leftOut: 'it is passed through'}]
    fault('components', `echo '${JSON.stringify({components})}'`)
    expect((await succeed('backup', 'run')).results[0].leftOut).to.deep.equal([components[2]])
    const {warnings} = await succeed(...IN_PLACE)
    expect(warnings).to.deep.equal([
      `the previous guest is kept as ${guests()[1]}, because the backup does not contain sdb`,
    ])
  })

  it('brings a deleted guest back under its own name, and refuses names that are taken or unsafe', async () => {
    await backUpAndChange()
    expect(await failure('backup', 'restore', 'web', '--as', 'web')).to.contain('already exists')
    expect(await failure('backup', 'restore', 'web', '--as', '../web')).to.contain('invalid name for --as')
    fs.rmSync(at('guests/web'), {recursive: true})
    expect(await failure('backup', 'run')).to.equal('plugin xen does not list a guest named web')
    await succeed('backup', 'restore', 'web')
    expect(guests()).to.deep.equal(['web'])
    expect(diskOf('web').equals(SAVED)).to.equal(true)
  })

  it('has an existing guest left as it is by a recovery, and a deleted one restored', async () => {
    const config = JSON.parse(folder.read('homelab-autopilot.yaml'))
    folder.write('homelab-autopilot.yaml', JSON.stringify({...config, backup: {root: at('backups')}}))
    await backUpAndChange()
    const recover = ['recover', '--from', at('backups'), '--yes']
    expect((await succeed(...recover, '--dry-run')).services[0].action).to.equal('keep')
    const [kept] = (await succeed(...recover)).services
    expect(kept.kept).to.equal(true)
    expect(kept.message).to.contain('its disks were not checked or restored')
    expect(kept.hint).to.contain('homelab autopilot restore web --in-place --backup ')
    expectUntouched()
    fs.rmSync(at('guests/web'), {recursive: true})
    await succeed(...recover)
    expect(diskOf('web').equals(SAVED)).to.equal(true)
  })

  it('stores and restores holes as holes, also into a folder without the plugin', async () => {
    fs.truncateSync(at('guests/web/disk'), 2 ** 30)
    expect((await succeed('backup', 'run')).results[0].sizeBytes).to.be.lessThan(2 ** 20)
    await succeed('backup', 'restore', 'web')
    folder.write('faults', 'exit 1')
    await succeed('backup', 'restore', 'web', '--to', at('out'))
    for (const file of ['guests/web-restored/disk', 'out/disk']) {
      const {blocks, size} = fs.statSync(at(file))
      expect(size).to.equal(2 ** 30)
      expect(blocks * 512).to.be.lessThan(2 ** 20)
    }
  })

  it('validate reports the actions that a plugin lacks, and they are never called', async () => {
    const {limitations} = await succeed('validate', '--online')
    expect(limitations.map(({feature}: {feature: string}) => feature)).to.deep.equal(['restore-test', 'rollback'])
    await succeed('backup', 'run')
    expect((await run('backup', 'test', 'web')).stdout)
      .to.contain('skipped')
      .and.contain('does not implement test_boot')
    configure({update: {strategy: 'plugin', watch: '0s'}})
    expect(await failure('validate', '--online')).to.contain('cannot roll back updates')
  })

  it("init lists a plugin's guests with their host, but not the leftovers of restores", async () => {
    fs.rmSync(at('homelab-autopilot.yaml'))
    fs.mkdirSync(at('guests/homelab-restore-1-2'))
    for (let time = 0; time < 2; time++) await succeed('init', '--yes', '--host', 'plugin:xen')

    const found = folder.read('homelab-autopilot.yaml').match(/^ {2}- .*/gm)
    expect(found).to.deep.equal(['  - {name: web, type: plugin-guest, plugin: xen, runs_on: xen1}'])
  })
})
