import {expect} from 'chai'
import {shellLine} from '../../../src/domain/text/shell-words.js'
import {allCommands} from '../../helpers/cli/run-command.js'
import {useHomelab} from '../../helpers/fixture.js'

const TASKS = ['1', '2'].map((pid) => `UPID:pve1:0000000${pid}:00000001:65000000:qmstart:100:root@pam:`)

/** What to type after a command, besides a selection of guests. */
const WORDS: Readonly<Record<string, readonly string[]>> = {
  'autopilot:add:updates': ['--all', '--strategy', 'apt'],
  'autopilot:backup:run': [],
  'proxmox:backup:delete': ['git@latest', 'dns@latest'],
  'proxmox:backup:prune': ['--keep-last', '1'],
  'proxmox:backup:run': ['--storage', 'nas'],
  'proxmox:image:delete': ['a.img', 'b.img'],
  'proxmox:iso:delete': ['debian-12.7.0-amd64-netinst.iso', 'none.iso'],
  'proxmox:job:delete': ['nightly', 'weekly'],
  'proxmox:lxc:create': ['new', 'debian-12', '--storage', 'nas', '--count', '2'],
  'proxmox:snapshot:create': ['two'],
  'proxmox:snapshot:delete': ['one'],
  'proxmox:snapshot:prune': ['--keep-last', '1'],
  'proxmox:snapshot:rollback': ['one'],
  'proxmox:storage:disable': ['nas', 'local-lvm'],
  'proxmox:storage:enable': ['nas', 'local-lvm'],
  'proxmox:task:stop': TASKS,
  'proxmox:template:delete': ['a.tar.zst', 'b.tar.zst'],
  'proxmox:template:refresh': [],
  'proxmox:vm:create': ['new', '--empty', '--storage', 'nas', '--count', '2'],
  'proxmox:vm:cloudinit:set': ['--user', 'admin'],
  'config:set': ['onboot=yes'],
  migrate: ['--to', 'pve1'],
  set: ['--protection'],
  'tag:add': ['new'],
  'tag:remove': ['dev'],
  'tag:rename': ['dev', 'new'],
  'tag:set': ['new'],
}

/** Commands whose words belong to one thing, and those that other tests cover, because they need more than a cluster. */
const OTHERS =
  /^proxmox:((guest|vm|lxc):ssh|ha:rule:create|job:(create|set)|pool:(add|remove)|storage:set|export)$|^autopilot:(ack|ignore|remove|upgrade-nodes)$/

interface Document {
  readonly results?: readonly {readonly target: string; readonly ok: boolean; readonly dryRun?: true}[]
  readonly summary?: {readonly ok: number; readonly failed: number}
}

function isResults({results, summary}: Document, isPreview: boolean): boolean {
  const done = results?.filter(({ok}) => ok) ?? []
  return (
    results !== undefined &&
    summary?.ok === done.length &&
    summary.failed === results.length - done.length &&
    results.every(({target}) => typeof target === 'string') &&
    done.every(({dryRun = false}) => dryRun === isPreview)
  )
}

describe('several targets', () => {
  const homelab = useHomelab({shared: true})
  before(() => {
    homelab.folder.write('homelab-autopilot.yaml', 'backup: {storage: nas}\nservices: [{name: db, type: vm}]\n')
  })

  it('the failure of one target reaches stderr in every format, unless a terminal shows it already', async () => {
    const create = 'snapshot create git dns one --dry-run --quiet'
    await homelab.run('snapshot create git one')
    for (const flags of ['', '--json', '--jq .summary.ok', '-o name', '-o yaml']) {
      const {stderr, stdout} = await homelab.run(`${create} ${flags}`, {exitCode: 9})
      expect(stderr).to.match(/^error: git \(VM 101\) .*one/)
      expect(stdout).not.to.equal('')
    }

    expect((await homelab.run(create, {exitCode: 9, terminalWidth: 200})).stderr).not.to.contain('error:')
  })

  it('results for several targets have the same shape in every command, with and without --dry-run', async () => {
    const commands = await allCommands()
    const aliases = new Set(commands.flatMap(({aliases: shown, hiddenAliases}) => [...shown, ...hiddenAliases]))
    const several = commands.filter(
      ({flags, id, strict}) =>
        !aliases.has(id) && 'dry-run' in flags && (strict === false || 'count' in flags) && !OTHERS.test(id),
    )
    expect(several.length).to.be.greaterThan(40)
    const others: string[] = []
    for (const {flags, id} of several) {
      await homelab.cluster.simulator.reset()
      for (const line of [
        'snapshot create git dns one',
        'backup run git dns --storage nas',
        'job create db --id nightly --schedule 02:00 --storage nas',
        'job create db --id weekly --schedule sat --storage nas',
      ]) {
        if (id.includes(`:${line.split(' ')[0]}:`)) await homelab.json(line)
      }

      const words = WORDS[id] ?? WORDS[id.split(':').slice(2).join(':')] ?? []
      // The selector of `autopilot update` filters the rows of --check.
      const selectsGuests = 'selector' in flags && !/:rename$|^autopilot:update$/.test(id)
      const chosen = selectsGuests ? ['-l', 'name=git', '-l', 'name=dns'] : []
      for (const more of [['--dry-run'], 'yes' in flags ? ['--yes'] : []]) {
        const argv = [...id.split(':'), ...chosen, ...words, ...more]
        const document: Document = await homelab.json(shellLine(argv), {exitCode: 'any'})
        if (!isResults(document, more.includes('--dry-run'))) {
          others.push(`${argv.join(' ')}: ${JSON.stringify(document)}`)
        }
      }
    }

    expect(others).to.deep.equal([])
  }).timeout(600_000)
})
