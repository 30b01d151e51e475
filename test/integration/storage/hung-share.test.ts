import type {Command} from '@oclif/core'
import {expect} from 'chai'
import {EXIT_CODES} from '../../../src/domain/failure.js'
import {DeployedLab} from '../../helpers/autopilot/deployed-lab.js'
import {isReadOnly} from '../../helpers/cli/read-only.js'
import {allCommands, runCommand} from '../../helpers/cli/run-command.js'

/** The commands that are not run, with the reason. */
const EXCEPTIONS: readonly (readonly [command: RegExp, reason: string])[] = [
  [/^proxmox storage (add|content|show)$/, 'needs the name of a storage'],
  [/^proxmox api get$/, 'sends the request that it is given'],
  [/ (console|file pull)$|^autopilot (dashboard|edit)$/, 'needs a terminal, a browser or a shell in the guest'],
  [/^proxmox lxc (resume|suspend)$/, 'only explains that containers cannot do this'],
  [/^autopilot (backup (adopt|copy)|init|mute|resume|serve|start|stop|token|unmute)\b/, 'does more than read'],
  [/^(auth log|config trust|context (add|remove|use))/, 'changes the local configuration'],
  [/^(completion|help|simulator)\b/, 'does not use the API'],
]

const ARCHIVE = 'vzdump-lxc-200-2026_01_31-03_30_00.tar.zst'

/** Arguments by command, where their names are not enough. A changing command is run if it is listed here. */
const LINES: Readonly<Record<string, string>> = {
  'auth check': 'doctor',
  'auth role': 'doctor',
  'autopilot backup run': '--dry-run',
  'autopilot diff': '--since 1d',
  'autopilot recovery-kit': '--yes',
  'autopilot validate': '--online',
  'proxmox backup download': 'dns --dry-run',
  'proxmox backup prune': '--all --keep-last 1 --dry-run',
  'proxmox backup restore': 'dns --as copy --dry-run',
  'proxmox backup test': 'dns --dry-run',
  'proxmox backup upload': `${ARCHIVE} --dry-run`,
  'proxmox diff': '-f pool.yaml',
  'proxmox export': 'cluster',
  'proxmox firewall log': '--node pve1',
  'proxmox lxc config diff': 'dns --pending',
  'proxmox lxc nic list': 'dns',
  'proxmox lxc stats': 'dns',
  'proxmox lxc wait': 'dns --for running',
  'proxmox network list': '--node pve1',
  'proxmox network show': 'vmbr0 --node pve1',
  'proxmox placement explain': 'db',
  'proxmox vm cloudinit dump': 'ubuntu-22.04 user',
  'proxmox vm config diff': 'db --pending',
  'proxmox vm nic list': 'db',
  'proxmox vm stats': 'db',
  'proxmox vm wait': 'db --for running',
}

/** The command lines of all commands that only read. Outside `proxmox`, those are the ones without `--dry-run`. */
async function readingLines(upid: string): Promise<string[]> {
  const lines: string[] = []
  for (const command of await allCommands()) {
    const {aliases, flags, hiddenAliases, id} = command
    const name = id.replaceAll(':', ' ')
    if ([...aliases, ...hiddenAliases].includes(id) || EXCEPTIONS.some(([pattern]) => pattern.test(name))) continue

    const onlyReads = name.startsWith('proxmox ') ? isReadOnly(name.replace('proxmox ', '')) : !('dry-run' in flags)
    if (onlyReads || name in LINES) lines.push(`${name} ${LINES[name] ?? requiredArguments(command, upid)}`.trim())
  }

  return lines
}

function requiredArguments({args, id}: Command.Loadable, upid: string): string {
  if ('node' in args) return 'pve1'

  const guest = id.includes(':vm:') ? 'db' : 'dns'
  // These commands take a selection instead, so their guest is optional.
  if (/:agent:|:ip$/.test(id)) return guest

  const required = Object.values(args).filter((arg) => arg.required)
  return required.map(({name}) => (name === 'upid' ? upid : guest)).join(' ')
}

describe('commands beside a hung share', function () {
  this.timeout(300_000)
  let lab: DeployedLab

  before(async () => {
    lab = await DeployedLab.start({pveVersion: '9.2'})
    lab.archives.contents = undefined
    lab.laptop.write('homelab-autopilot.yaml', 'backup: {storage: nas}\nservices: [{name: dns, type: lxc}]\n', 0o600)
    lab.laptop.write(ARCHIVE, 'data')
    lab.laptop.write('pool.yaml', 'kind: pool\nname: lab\n')
  })
  after(() => lab.stop())

  const run = (line: string) => runCommand(line.split(' '), {configDir: lab.laptop.path})

  it('no command that only reads costs an unknown node an API worker', async () => {
    const {simulator} = lab.cluster
    for (const line of [
      'proxmox storage set nas --content backup,images,import,iso,rootdir,snippets,vztmpl',
      'proxmox job create --all --id dns --schedule yearly --storage local',
      'proxmox snapshot create dns --name dns',
      'proxmox backup run dns --storage local',
      'autopilot backup run',
    ]) {
      const {exitCode, stderr} = await run(line)
      expect(exitCode, `${line}: ${stderr}`).to.equal(0)
    }

    const [{upid}] = (await run('proxmox task list --json')).json()
    await simulator.faults.add({kind: 'storage-hang', storage: 'nas'})
    await simulator.advance(600)

    const lines = await readingLines(upid)
    expect(lines).to.include.members(['doctor', 'proxmox backup list', 'autopilot backup list'])
    const faults: string[] = []
    for (const line of lines) {
      const {exitCode, stderr} = await run(line)
      if (exitCode === EXIT_CODES.usage) faults.push(`${line} needs an entry in LINES: ${stderr}`)

      for (const {blockedWorkers, node} of simulator.world.members()) {
        if (blockedWorkers) faults.push(`${line} blocked a worker of ${node}`)

        simulator.world.store.of('nodes').update(node, {blockedWorkers: undefined})
      }
    }

    expect(faults).to.deep.equal([])
  })
})
