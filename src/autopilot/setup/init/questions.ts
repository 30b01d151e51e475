import type {Typed} from '../../../cli/ask-missing.js'
import {asBytes} from '../../../cli/output/human.js'
import type {Answers, Choice, Question} from '../../../cli/terminal/questions.js'
import {guestLabel, guestArgumentFor, guestNameOrId} from '../../../domain/guest.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {counted} from '../../../domain/text/lines.js'
import {formatSize} from '../../../domain/text/size.js'
import {exceptMatcher} from '../../config/guest-services.js'
import {nameList} from '../../core/settings/notification.js'
import {storageLabel} from '../../destinations/estimate/capacity.js'
import {draftOf, needsOwnBackup} from '../../platforms/proxmox/discovery.js'
import {namesFolder} from '../add/destination.js'
import {diskChoices, storageChoices} from '../add/disks.js'
import {
  copyDestinationQuestions,
  encryptQuestion,
  ntfyServerQuestion,
  removableQuestion,
  unanswered,
} from '../add/questions.js'
import {DISK_RISK} from './container-disk.js'
import {spaceFor, type SetupFacts} from './space.js'

/**
 * Returns the questions for a new config file.
 * @param cluster undefined for a setup without Proxmox VE
 * @param fileQuestions the questions about applications and folders
 * @param refusal returns why the destinations among the answers cannot be used
 * @param isRepository true for a `--root` that is encrypted anyway
 */
export function initQuestions(
  cluster: SetupFacts | undefined,
  typed: Typed,
  fileQuestions: readonly Question[],
  refusal: (answers: Answers) => Promise<string | undefined>,
  isRepository: (root: string | undefined) => boolean,
): Question[] {
  const except = (typed.flags['except'] ?? []) as string[]
  const isReadOnly = cluster?.coverage?.isReadOnly === true
  const questions = [
    ...(cluster === undefined || isReadOnly || typed.flags['jobs-only'] === true
      ? []
      : clusterQuestions(cluster, except)),
    ...fileQuestions,
    ...alertQuestions(),
    {...updates, when: (answers: Answers) => (cluster !== undefined && !isReadOnly) || answers['--host'] !== undefined},
    ...copyDestinationQuestions(
      '--copy-to',
      (answers) => copyChoices(cluster, answers),
      (copy, answers) => refusal({...answers, '--copy-to': [copy]}),
    ),
    {...removableQuestion, when: copiesToFolder},
    {
      ...encryptQuestion('backups'),
      when: (answers: Answers) =>
        answers['--backend']?.[0] !== 'files' &&
        !isRepository(answers['--root']?.[0]) &&
        ((answers['--root'] ?? answers['--mount']) !== undefined || copiesToFolder(answers)),
    },
  ]
  return unanswered(questions, typed)
}

const copiesToFolder = (answers: Answers): boolean => namesFolder(answers['--copy-to']?.[0])

async function copyChoices(cluster: SetupFacts | undefined, answers: Answers): Promise<Choice[]> {
  const storages = storageChoices(cluster?.storages ?? [], storageIn(answers) ?? cluster?.best)
  // The autopilot's container cannot see the disks of this machine.
  if (answers['--mount'] !== undefined) return [{value: '', text: 'Not now', details: DISK_RISK}, ...storages]
  return [
    {value: '', text: 'Not now', details: String(prose`to add one later: ${homelab`autopilot add copy`}`)},
    ...storages,
    ...(await diskChoices(answers['--root'] ?? [])),
  ]
}

function alertQuestions(): readonly Question[] {
  const isMail = (answers: Answers): boolean => answers['--notify']?.[0] === 'mail'
  return [
    {
      key: '--notify',
      ask: 'How do you want to get alerts?',
      when: (answers) => answers['--ntfy-server'] === undefined,
      choices: () => [
        {value: 'phone', text: 'On my phone', details: 'with the free ntfy app; no account is needed'},
        {value: 'mail', text: 'By email', details: 'needs an SMTP server and its login'},
        {
          value: '',
          text: 'Not now',
          details: String(prose`for Telegram, Discord and others: ${homelab`autopilot add alert`}`),
        },
      ],
    },
    {...ntfyServerQuestion('--ntfy-server'), when: (answers) => answers['--notify']?.[0] === 'phone'},
    {
      key: '--mail-to',
      ask: 'Your email address:',
      when: isMail,
      check: (text) => (/^[^\s@]+@[^\s@]+$/.test(text) ? undefined : 'enter an address such as ann@example.org'),
    },
    {
      key: '--mail-server',
      ask: 'Mail server, e.g. smtp.example.org:587:',
      when: isMail,
      usual: () => undefined,
      check: (text) => (/^[^\s@:/]+(?::\d+)?$/.test(text) ? undefined : 'enter a name such as smtp.example.org'),
    },
    {
      key: '--mail-user',
      ask: 'User name for the mail server (the password is asked later):',
      when: isMail,
      usual: (answers) => answers['--mail-to']?.[0],
    },
  ]
}

const updates: Question = {
  key: '--updates',
  ask: 'Keep your guests and Docker applications up to date?',
  choices: () => [
    {value: '', text: 'No'},
    {value: 'report', text: 'Report available updates', details: 'runs as root in the guests; installs nothing'},
    {
      value: 'apply',
      text: 'Install updates at night',
      details: 'runs as root in the guests; rolls back on failure',
    },
  ],
}

function storageIn(answers: Answers): string | undefined {
  return (answers['--storage'] ?? answers['--fallback-storage'])?.[0]
}

function clusterQuestions(cluster: SetupFacts, except: readonly string[]): readonly Question[] {
  const {best, coverage, storages} = cluster
  const isExcluded = exceptMatcher([...except])
  const missed = draftOf(cluster, best, []).services.filter((service) => needsOwnBackup(service))
  const guests = cluster.guests.filter((guest) => missed.some(({vmid}) => vmid === guest.vmid) && !isExcluded(guest))
  if (coverage !== undefined && guests.length === 0) return []

  const backsUp = (answers: Answers): boolean => (answers['--jobs-only'] ?? []).length === 0
  const hasChoice = guests.length > (coverage === undefined ? 0 : 1)
  return [
    {
      key: '--jobs-only',
      ask: `No job backs up ${nameList(guests.map((guest) => guestNameOrId(guest)))}. Should the autopilot do that?`,
      when: (answers) => coverage !== undefined && storageIn(answers) === undefined,
      choices: () => [
        {value: '', text: 'Yes', details: 'also for future guests that are in no job'},
        {value: 'yes', text: 'No', details: 'a guest without a job is reported as a problem'},
      ],
    },
    {
      key: '?guests',
      ask: 'Which guests do you want to back up?',
      when: (answers) => hasChoice && backsUp(answers) && answers['--except'] === undefined,
      choices: () => [
        {
          value: '',
          text: coverage === undefined ? 'All VMs and containers' : 'All that are in no job',
          details: `${counted(guests.length, 'existing guest')}, and any that you create later`,
        },
        {value: 'except', text: 'All except some'},
      ],
    },
    {
      key: '--except',
      ask: 'Guests to exclude:',
      when: (answers) => answers['?guests']?.[0] === 'except',
      isMany: true,
      choices: () =>
        guests.map((guest) => ({
          value: guestArgumentFor(guest, cluster.guests),
          text: guestLabel(guest),
          details: `${asBytes(guest.diskBytes ?? 0)} on ${guest.node}`,
        })),
    },
    {
      key: '--fallback-storage',
      ask: `Storage for the backups of ${coverage === undefined ? 'VMs and containers' : 'guests without a job'}:`,
      when: (answers) => storages.length > 0 && backsUp(answers) && answers['--storage'] === undefined,
      usual: () => best,
      choices: (answers) =>
        [...new Set(storages.map(({storage}) => storage))].map((name) =>
          storageChoice(name, cluster, answers['--except'] ?? except),
        ),
    },
  ]
}

/** Describes a storage in the setup wizard, including whether it has enough space for all backups. */
function storageChoice(name: string, cluster: SetupFacts, except: readonly string[]): Choice {
  const own = cluster.storages.filter(({storage}) => storage === name)
  const [first] = own
  const {rooms, unknown} = spaceFor(cluster, name, except)

  const problems: string[] = []
  for (const room of rooms) {
    if (room.missingBytes === undefined) continue

    problems.push(`needs ${formatSize(room.missingBytes)} more on ${storageLabel(room)}`)
  }

  if (unknown.length > 0) problems.push(`no size estimate for ${counted(unknown.length, 'guest')}`)

  const others = rooms.filter(({storage}) => storage !== name).map((room) => storageLabel(room))
  const otherStoragesNote =
    others.length === 0 ? '' : `; guests that cannot use ${name} are backed up to ${others.join(', ')}`
  const needed = rooms.reduce((sum, room) => sum + room.neededBytes, 0)
  const free = own
    .filter((_, index) => index === 0 || first?.shared !== true)
    .reduce((sum, {totalBytes = 0, usedBytes = 0}) => sum + totalBytes - usedBytes, 0)
  const isLocal = first?.shared !== true && first?.type !== 'pbs'
  const localStorageNote = isLocal ? '; this storage is local, so its backups would be lost with the node' : ''
  return {
    value: name,
    text: `${name}  ${formatSize(free)} free, ${problems.join(', ') || 'the backups fit'}`,
    details: `the backups will need about ${formatSize(needed)}${otherStoragesNote}${localStorageNote}`,
  }
}
