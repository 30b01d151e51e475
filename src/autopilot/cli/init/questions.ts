import {asBytes} from '../../../cli/output/human.js'
import type {Answers, Choice, Question} from '../../../cli/terminal/questions.js'
import {guestLabel, wordFor} from '../../../domain/guest.js'
import {counted} from '../../../domain/text/lines.js'
import {formatSize} from '../../../domain/text/size.js'
import {storageLabel} from '../../estimate/room.js'
import {spaceFor, type Surroundings} from './space.js'

/**
 * Returns the questions about a new autopilot file. Without a cluster, there are fewer.
 * @param except the values of `--except`, if that flag was given
 */
export function initQuestions(cluster: Surroundings | undefined, except: readonly string[] = []): readonly Question[] {
  const isMail = (answers: Answers): boolean => answers['--notify']?.[0] === 'mail'
  return [
    ...(cluster === undefined ? [] : clusterQuestions(cluster, except)),
    {
      key: '--notify',
      ask: 'How do you want to hear of problems?',
      choices: () => [
        {value: 'phone', text: 'On the phone', details: 'with the app ntfy, which is free and needs no account'},
        {value: 'mail', text: 'By email', details: 'needs the address of a mail server, and a login there'},
        {value: '', text: 'Not at all', details: 'only the dashboard shows problems'},
      ],
    },
    {
      key: '--mail-to',
      ask: 'Your email address:',
      when: isMail,
      check: (text) => (/^[^\s@]+@[^\s@]+$/.test(text) ? undefined : 'an address such as ann@example.org'),
    },
    {
      key: '--mail-server',
      ask: 'Mail server, e.g. smtp.example.org:587:',
      when: isMail,
      usual: () => undefined,
      check: (text) => (/^[^\s@:/]+(?::\d+)?$/.test(text) ? undefined : 'a name such as smtp.example.org'),
    },
    {
      key: '--mail-user',
      ask: 'User at the mail server (its password is asked for later, and can be empty):',
      when: isMail,
      usual: (answers) => answers['--mail-to']?.[0],
    },
    ...(cluster === undefined ? [] : [updates]),
    ...copyQuestions(cluster),
  ]
}

const updates: Question = {
  key: '--updates',
  ask: 'What about updates inside of containers?',
  choices: () => [
    {value: '', text: 'Leave them to me'},
    {value: 'report', text: 'Tell me about them', details: 'needs SSH as root to the nodes'},
    {
      value: 'apply',
      text: 'Install them at night',
      details: 'after a snapshot, to which a container returns if it does not work; needs SSH as root to the nodes',
    },
  ],
}

function clusterQuestions(cluster: Surroundings, except: readonly string[]): readonly Question[] {
  const {best, guests, storages} = cluster
  return [
    {
      key: '?guests',
      ask: 'What is backed up?',
      when: () => guests.length > 0,
      choices: () => [
        {
          value: '',
          text: `All VMs and containers`,
          details: `${counted(guests.length, 'guest')} now, and new ones as well`,
        },
        {value: 'except', text: 'All but some'},
      ],
    },
    {
      key: '--except',
      ask: 'Which ones are left out?',
      when: (answers) => answers['?guests']?.[0] === 'except',
      isMany: true,
      choices: () =>
        guests.map((guest) => ({
          value: wordFor(guest, guests),
          text: guestLabel(guest),
          details: `${asBytes(guest.diskBytes ?? 0)} on ${guest.node}`,
        })),
    },
    {
      key: '--storage',
      ask: 'Where do the backups of VMs and containers go?',
      when: () => storages.length > 0,
      usual: () => best,
      choices: (answers) =>
        [...new Set(storages.map(({storage}) => storage))].map((name) =>
          storageChoice(name, cluster, answers['--except'] ?? except),
        ),
    },
  ]
}

/** Describes a storage, and whether all backups fit if it is chosen. */
function storageChoice(name: string, cluster: Surroundings, except: readonly string[]): Choice {
  const own = cluster.storages.filter(({storage}) => storage === name)
  const [first] = own
  const {rooms, unknown} = spaceFor(cluster, name, except)
  const problems = [
    ...rooms.flatMap((room) =>
      room.missingBytes === undefined ? [] : `${formatSize(room.missingBytes)} are missing on ${storageLabel(room)}`,
    ),
    ...(unknown.length === 0 ? [] : [`no estimate for ${counted(unknown.length, 'guest')}`]),
  ]
  const others = rooms.filter(({storage}) => storage !== name).map((room) => storageLabel(room))
  const elsewhere = others.length === 0 ? '' : `; guests that cannot use ${name} go to ${others.join(', ')}`
  const needed = rooms.reduce((sum, room) => sum + room.neededBytes, 0)
  const free = own
    .filter((_, index) => index === 0 || first?.shared !== true)
    .reduce((sum, {totalBytes = 0, usedBytes = 0}) => sum + totalBytes - usedBytes, 0)
  const isLocal = first?.shared !== true && first?.type !== 'pbs'
  return {
    value: name,
    text: `${name}  ${formatSize(free)} free, ${problems.join(', ') || 'they fit'}`,
    details: `the backups will need about ${formatSize(needed)}${elsewhere}${isLocal ? '; they are on the nodes themselves, and would be lost with them' : ''}`,
  }
}

function copyQuestions(cluster: Surroundings | undefined): readonly Question[] {
  const others = (answers: Answers): readonly string[] =>
    [
      ...new Set(cluster?.storages.flatMap(({shared, storage, type}) => (shared || type === 'pbs' ? storage : []))),
    ].filter((name) => name !== (answers['--storage']?.[0] ?? cluster?.best))
  return [
    {
      key: '?copy',
      ask: 'Is there another place for copies of the backups?',
      choices: (answers) => [
        {value: '', text: 'Not yet', details: 'whatever destroys the only place also destroys the backups'},
        ...(others(answers).length > 0
          ? [{value: 'storage', text: `The storage ${others(answers).join(' or ')}`}]
          : []),
        {value: 'typed', text: 'A disk, or another server', details: 'e.g. /mnt/usb, or sftp:me@example.org:/homelab'},
      ],
    },
    {
      key: '--copy-to',
      ask: 'Which place?',
      when: (answers) => (answers['?copy']?.length ?? 0) > 0,
      choices: (answers) =>
        answers['?copy']?.[0] === 'storage' ? others(answers).map((name) => ({value: name, text: name})) : [],
      check: (text) => (/^\/|^[a-z\d]+:./.test(text) ? undefined : 'a folder, or e.g. sftp:me@example.org:/homelab'),
    },
  ]
}
