import type {Answers, Question} from '../../../cli/terminal/questions.js'
import type {AppEnvironment} from '../../../config/locations.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {sshAddress} from '../../core/settings/fields.js'
import {folderQuestion, rootQuestions, typedAnswer} from '../add/questions.js'
import {diskQuestions, type DiskFacts} from './container-disk.js'
import {largeMountQuestions, type LargeMount} from './large-mounts.js'

/** What the wizard needs to ask about applications and folders. */
export interface FileFacts {
  readonly environment: AppEnvironment
  readonly hasCluster: boolean
  /** False if this machine cannot back up files, such as a Mac. */
  readonly canRunHere: boolean
  /** Undefined if the autopilot cannot be deployed to a cluster. */
  readonly disk: DiskFacts | undefined
  /** Lists the applications of a host, or returns why there are none. */
  scan(host: string): Promise<string | undefined>
  largeMounts(this: void, answers: Answers): readonly LargeMount[]
  /** Returns why the folders cannot be stored at the destinations among the answers. */
  folderRefusal(answers: Answers): Promise<string | undefined>
  /** Like `folderRefusal`, but includes the applications. */
  refusal(this: void, answers: Answers): Promise<string | undefined>
}

/** The flags that only an autopilot on this machine can follow. */
const LOCAL_FLAGS = ['--folder', '--root', '--start', '--first-backup']

/** Returns the prompts for applications and folders, and for the destination of their backups. */
export function fileQuestions(facts: FileFacts): Question[] {
  const {canRunHere, disk} = facts
  if (!canRunHere && disk === undefined) return []

  const needsDisk = (answers: Answers): boolean => answers['?machine']?.[0] === 'cluster'
  const runsHere = (answers: Answers): boolean => canRunHere && !needsDisk(answers) && answers['--mount'] === undefined
  const needsRoot = (answers: Answers): boolean =>
    runsHere(answers) && (answers['--folder'] ?? answers['--host']) !== undefined
  const roots = rootQuestions((root, answers) => facts.folderRefusal({...answers, '--root': [root], '--copy-to': []}))
  return [
    ...dockerQuestions(facts),
    machineQuestion(facts),
    ...onlyIf(runsHere, folderQuestions(facts)),
    ...onlyIf(needsRoot, roots),
    ...largeMountQuestions(facts.largeMounts, facts.refusal),
    ...onlyIf(needsDisk, disk === undefined ? [] : diskQuestions(disk)),
  ]
}

function onlyIf(applies: (answers: Answers) => boolean, questions: readonly Question[]): Question[] {
  return questions.map((question) => ({
    ...question,
    when: (answers) => applies(answers) && question.when?.(answers) !== false,
  }))
}

function obstacleHere({canRunHere}: FileFacts): string | undefined {
  return canRunHere ? undefined : 'needs Linux and GNU tar'
}

function dockerQuestions(facts: FileFacts): Question[] {
  return [
    {
      key: '?docker',
      ask: 'Where does Docker run?',
      when: (answers) => answers['--host'] === undefined,
      choices: () => [
        {
          value: '',
          text: 'Nowhere',
          details: String(prose`to add a host later: ${homelab`autopilot init --host HOST`}`),
        },
        {value: 'remote', text: 'On another host', details: 'such as a VM; needs your SSH key there'},
        {value: 'localhost', text: 'On this machine', obstacle: obstacleHere(facts)},
      ],
      refusal: async (answer) => (answer === 'localhost' ? facts.scan(answer) : undefined),
    },
    {key: '--host', when: (answers) => answers['?docker']?.[0] === 'localhost', follows: () => ['localhost']},
    {
      ...typedAnswer,
      key: '--host',
      ask: 'SSH address of that host, e.g. ops@docker1:',
      when: (answers) => answers['?docker']?.[0] === 'remote',
      check: (text) => (sshAddress.safeParse(text).success ? undefined : 'enter an address such as ops@docker1'),
      refusal: (host) => facts.scan(host),
    },
  ]
}

function machineQuestion(facts: FileFacts): Question {
  return {
    key: '?machine',
    ask: 'Which machine should make the backups?',
    when(answers) {
      const isRemote = answers['--host']?.includes('localhost') === false
      const isDecided = [...LOCAL_FLAGS, '--mount'].some((flag) => answers[flag] !== undefined)
      return facts.disk !== undefined && isRemote && !isDecided
    },
    choices: () => [
      {
        value: 'cluster',
        text: 'A container on the cluster',
        details: 'works while this machine is off, but cannot back up its folders',
      },
      {value: '', text: 'This machine', details: 'keep it on at night', obstacle: obstacleHere(facts)},
    ],
  }
}

function folderQuestions({environment, hasCluster}: FileFacts): Question[] {
  const yes = {value: 'yes', text: 'Yes', details: 'you can add more folders later'}
  const no = {value: '', text: 'Not now', details: String(prose`to add one later: ${homelab`autopilot add folder`}`)}
  return [
    {
      key: '?folder',
      ask: 'Back up a folder on this machine?',
      when: (answers) => answers['--folder'] === undefined,
      choices: (answers) => (hasCluster || answers['--host'] !== undefined ? [no, yes] : [yes, no]),
    },
    {...folderQuestion('--folder', environment), when: (answers) => answers['?folder']?.[0] === 'yes'},
  ]
}
