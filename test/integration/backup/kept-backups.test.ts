import fs from 'node:fs'
import path from 'node:path'
import type {Command} from '@oclif/core'
import {expect} from 'chai'
import {EXIT_CODES} from '../../../src/domain/failure.js'
import {demoBackups} from '../../../src/simulator/fixtures/demo-backups.js'
import {allCommands} from '../../helpers/cli/run-command.js'
import {useHomelab, type Fixture} from '../../helpers/fixture.js'

/** One way in which a command costs backups. */
interface Route {
  /** The command's ID, with spaces. */
  readonly command: string
  /** `asks` needs a confirmation before any change. */
  readonly guard: 'asks' | 'warns'
  /** What it says about the backups. */
  readonly says: RegExp
  /** Prepares the loss, and returns the arguments of the command. */
  prepare(homelab: Fixture): Promise<string> | string
}

const CONFIG = 'homelab-autopilot.yaml'
const PRUNES = /deletes \d+ backups on nas that would otherwise be kept/
const POOL_JOB = 'job create --pool fresh --id lab --schedule 03:00 --storage nas --keep-last 1'
/** `nightly` thins out the backups of this job, which would otherwise crowd out the old ones. */
const FREQUENT_JOB = "job create db --id often --schedule '*/6:00' --storage nas --keep-last 16"

/** Runs some commands, and returns the arguments of the one under test. */
const after =
  (lines: readonly string[], args: string): Route['prepare'] =>
  async (homelab) => {
    for (const line of lines) await homelab.run(line)

    return args
  }

const at = (homelab: Fixture, name: string): string => path.join(homelab.folder.path, name)

/** Sets up an autopilot that has one backup of the folder `photos`. */
async function backUpPhotos(homelab: Fixture): Promise<void> {
  const config = `state_dir: ${at(homelab, 'state')}\nbackup:\n  root: ${at(homelab, 'backups')}\n`
  homelab.folder.write(CONFIG, config)
  homelab.folder.write('photos/cat.txt', 'a cat')
  for (let photo = 0; photo < 60; photo++) homelab.folder.write(`photos/trip/${photo}.jpg`, `photo ${photo}`)

  await homelab.run(`autopilot add folder ${at(homelab, 'photos')}`)
  await homelab.run('autopilot backup run photos')
}

async function newestBackup(homelab: Fixture): Promise<string> {
  const [newest] = await homelab.json('backup list db')
  return newest.volume
}

/** In each test, the job `nightly` has made five daily backups of the VM db on nas. */
const ROUTES: readonly Route[] = [
  {
    command: 'proxmox job create',
    guard: 'asks',
    says: PRUNES,
    prepare: () => 'db --schedule hourly --storage nas --keep-last 2',
  },
  {command: 'proxmox job set', guard: 'asks', says: PRUNES, prepare: () => 'nightly --keep keep-last=2'},
  {command: 'proxmox job set', guard: 'asks', says: PRUNES, prepare: after([FREQUENT_JOB], 'nightly --disable')},
  {command: 'proxmox job set', guard: 'asks', says: PRUNES, prepare: after([FREQUENT_JOB], 'nightly --storage local')},
  {command: 'proxmox job delete', guard: 'asks', says: PRUNES, prepare: after([FREQUENT_JOB], 'nightly')},
  {
    command: 'proxmox job run',
    guard: 'asks',
    says: PRUNES,
    prepare: after(['job create db --id off --schedule 03:00 --storage nas --keep-last 1 --disable'], 'off'),
  },
  {command: 'proxmox storage set', guard: 'asks', says: PRUNES, prepare: () => 'nas prune-backups=keep-last=2'},
  {
    command: 'proxmox pool add',
    guard: 'warns',
    says: PRUNES,
    prepare: after(['pool create fresh', POOL_JOB], 'fresh db'),
  },
  {
    command: 'proxmox pool remove',
    guard: 'asks',
    says: /no backup job backs up .*db/,
    prepare: after(
      ['pool create fresh', 'pool add fresh db', `${POOL_JOB} --yes`, 'job delete nightly --yes'],
      'fresh db',
    ),
  },
  {
    command: 'proxmox apply',
    guard: 'asks',
    says: PRUNES,
    prepare(homelab) {
      const job = 'kind: backup-job\nname: second\nschedule: hourly\nstorage: nas\nall: true\nkeep: keep-last=2'
      return `-f ${homelab.folder.write('job.yaml', job)}`
    },
  },
  {
    command: 'proxmox apply',
    guard: 'warns',
    says: PRUNES,
    async prepare(homelab) {
      await homelab.run('pool create fresh')
      await homelab.run(POOL_JOB)
      return `-f ${homelab.folder.write('db.yaml', 'kind: vm\nvmid: 100\npool: fresh')} --yes`
    },
  },
  {
    command: 'proxmox undo',
    guard: 'asks',
    says: PRUNES,
    prepare: after(
      ['job create db --id second --schedule hourly --storage nas --keep-last 2 --yes', 'job delete second --yes'],
      '',
    ),
  },
  {command: 'proxmox backup prune', guard: 'asks', says: /delete/, prepare: () => 'db --storage nas --keep-last 1'},
  {command: 'proxmox backup delete', guard: 'asks', says: /delete/, prepare: newestBackup},
  {command: 'proxmox backup run', guard: 'warns', says: /may delete/, prepare: () => 'db --storage nas --prune'},
  {
    command: 'proxmox backup protect',
    guard: 'warns',
    says: /may delete/,
    async prepare(homelab) {
      const volume = await newestBackup(homelab)
      await homelab.run(`backup protect ${volume}`)
      return `${volume} --off`
    },
  },
  {
    command: 'autopilot backup protect',
    guard: 'warns',
    says: /may then delete/,
    async prepare(homelab) {
      await backUpPhotos(homelab)
      await homelab.run('autopilot backup protect photos')
      return 'photos --off'
    },
  },
  {
    command: 'autopilot add folder',
    guard: 'warns',
    says: /deletes 1 earlier backup/,
    async prepare(homelab) {
      await backUpPhotos(homelab)
      await homelab.run('autopilot backup run photos')
      await homelab.run('autopilot backup run photos')
      await homelab.run('autopilot remove photos --yes')
      const config = homelab.folder.read(CONFIG).replace('backup:\n', 'backup:\n  retention: {keep_last: 2}\n')
      homelab.folder.write(CONFIG, config)
      return at(homelab, 'photos')
    },
  },
  {
    command: 'autopilot add copy',
    guard: 'asks',
    says: /would delete 1 of 2 copies/,
    async prepare(homelab) {
      await backUpPhotos(homelab)
      fs.mkdirSync(at(homelab, 'usb'))
      await homelab.run(`autopilot add copy ${at(homelab, 'usb')} --name usb`)
      await homelab.run('autopilot backup copy')
      await homelab.run('autopilot backup run photos')
      await homelab.run('autopilot remove copy usb --yes')
      return `${at(homelab, 'usb')} --keep-last 1`
    },
  },
  {
    command: 'autopilot backup delete',
    guard: 'asks',
    says: /would delete the backup of photos/,
    async prepare(homelab) {
      await backUpPhotos(homelab)
      const [first] = await homelab.json('autopilot backup list photos')
      await homelab.run('autopilot backup run photos')
      return `photos --backup ${first.id}`
    },
  },
  {
    command: 'autopilot ack',
    guard: 'warns',
    says: /may delete/,
    async prepare(homelab) {
      await backUpPhotos(homelab)
      fs.rmSync(at(homelab, 'photos/trip'), {recursive: true})
      await homelab.run('autopilot backup run photos')
      const backups: {heldBy?: string[]}[] = await homelab.json('autopilot backup list photos')
      return backups.flatMap(({heldBy = []}) => heldBy).find((id) => /^[\da-f]{6}$/.test(id)) ?? ''
    },
  },
  {
    command: 'autopilot remove',
    guard: 'asks',
    says: /delet/,
    async prepare(homelab) {
      await backUpPhotos(homelab)
      return 'photos --delete-backups'
    },
  },
]

/** The other commands that `concernsBackups` finds, by the reason why they need no guard. */
const UNGUARDED: Record<string, readonly string[]> = {
  'it only reads': [
    ...['diff', 'files', 'find', 'list'].map((name) => `autopilot backup ${name}`),
    ...['audit', 'config', 'download', 'files', 'list', 'show'].map((name) => `proxmox backup ${name}`),
    ...['list', 'next', 'show'].map((name) => `proxmox job ${name}`),
    'autopilot estimate',
    'autopilot validate',
    'proxmox diff',
    'proxmox pool list',
    'proxmox pool show',
  ],
  'it prunes only as the schedule would': ['autopilot backup copy', 'autopilot backup run'],
  'it only takes guests out of the jobs of a pool': ['proxmox pool delete'],
  'it changes no policy, and no guest of a job': [
    ...['adopt', 'test', 'verify'].map((name) => `autopilot backup ${name}`),
    ...['alert', 'check', 'updates'].map((name) => `autopilot add ${name}`),
    ...['notes', 'restore', 'test'].map((name) => `proxmox backup ${name}`),
    'proxmox pool create',
    'proxmox pool set',
  ],
  'it has the guard of autopilot add folder, but needs Docker': ['autopilot add compose'],
  'it has the guard of autopilot add copy': ['autopilot init'],
  'a new storage is pruned only once a job uses it': ['btrfs', 'cephfs', 'cifs', 'dir', 'nfs', 'pbs'].map(
    (type) => `proxmox storage add ${type}`,
  ),
  'it protects the upload, which then counts towards no rule': ['proxmox backup upload'],
  'it restores jobs with pruning off': ['autopilot recover-settings'],
  'it prunes snapshots': ['autopilot add snapshots', 'proxmox snapshot create', 'proxmox snapshot prune'],
  'its guard needs backups of several days, and is tested with the schedules': ['autopilot schedule'],
  'it needs an editor, and is tested with the other edits': ['autopilot edit'],
}

const TOPICS = /^(?:proxmox:(?:backup|job|pool)|autopilot:(?:add|backup)):|^proxmox:(?:apply|undo)$|^autopilot:edit$/
const WORDS = /\b(?:prun(?:e|es|ed|ing)|retention)\b|delet\w* (?:\w+ ){0,4}(?:backups?|copies)\b/i

/** True for the commands of the topics about backups, and for those whose help speaks of pruning or deleting backups. */
function concernsBackups({description, flags, id, summary}: Command.Loadable): boolean {
  const help = [summary, description, ...Object.values(flags).map((flag) => flag.description)].join(' ')
  return TOPICS.test(id) || WORDS.test(help)
}

describe('commands that can change which backups are kept', () => {
  const options = {vmid: '100', storage: 'nas', 'prune-backups': 'keep-daily=7,keep-weekly=4'}
  const backupJobs = [{id: 'nightly', schedule: '02:00', pastRuns: 5, options}]
  const homelab = useHomelab({cluster: {fixture: {...demoBackups, backupJobs}}})

  it('lists every command that concerns backups, as guarded or with a reason', async () => {
    const commands = await allCommands()
    const aliases = new Set(commands.flatMap((command) => [...command.aliases, ...command.hiddenAliases]))
    const found = commands.filter((command) => !aliases.has(command.id) && concernsBackups(command))
    const nameOf = ({id}: Command.Loadable): string => id.replaceAll(':', ' ')
    const guarded = new Set(ROUTES.map(({command}) => command))
    expect(found.map(nameOf)).to.have.members([...guarded, ...Object.values(UNGUARDED).flat()])

    const withPolicy = found.filter(({flags, id}) => 'keep-daily' in flags && !/:(?:storage:add|snapshot):/.test(id))
    expect([...guarded]).to.include.members(withPolicy.map(nameOf).filter((name) => name !== 'autopilot estimate'))
  })

  for (const route of ROUTES) {
    it(`${route.command} ${route.guard} before backups are lost`, async () => {
      const line = `${route.command} ${await route.prepare(homelab)}`.trim()
      homelab.cluster.requests.length = 0
      const {output, stderr} = await homelab.run(line, {exitCode: route.guard === 'asks' ? EXIT_CODES.usage : 0})
      expect(output).to.match(route.says)
      if (route.guard === 'warns') {
        expect(output).to.match(/warning/i)
      } else {
        expect(stderr).to.contain('--yes')
        expect(homelab.cluster.requests.filter(({method}) => method !== 'GET')).to.deep.equal([])
      }
    })
  }
})
