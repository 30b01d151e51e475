import fs from 'node:fs'
import type {Answers, Choice, Question} from '../../../cli/terminal/questions.js'
import type {AppEnvironment} from '../../../config/locations.js'
import {localPath} from '../../core/programs/paths.js'
import {backupFolderIn, isBackupFolder} from '../../restore/recover/read-bundle.js'
import {typedAnswer} from '../add/questions.js'

const FOLDER = '?folder'
const KIT = '?kit'

/**
 * Returns the prompts that set `--from`, `--kit` or both, for a recovery without a source.
 * @param disks the mount points to search for backup folders
 */
export function sourceQuestions(disks: readonly string[], environment: AppEnvironment): Question[] {
  const found = disks.map((disk) => backupFolderIn(disk)).filter((folder) => isBackupFolder(folder))
  const sources: Choice[] = [
    ...found.map((folder) => ({value: folder, text: folder})),
    ...(found.length === 0 ? [{value: 'no-disk', text: 'On a backup disk', obstacle: 'none found'}] : []),
    {value: FOLDER, text: 'In another folder'},
    {value: KIT, text: 'My recovery kit file has their address', details: 'also for backups on a server'},
  ]
  const source = (answers: Answers): string => answers['?source']![0]!
  const pathIn = (answers: Answers, key: string): string => localPath(answers[key]![0]!, environment)
  const usesKit = (answers: Answers): boolean => source(answers) === KIT || answers['?has-kit']?.[0] === 'yes'
  const existingPath = {
    ...typedAnswer,
    check: (text: string) => (fs.existsSync(localPath(text, environment)) ? undefined : `${text} does not exist`),
  }
  return [
    {key: '?source', ask: 'Where are the backups?', choices: () => sources},
    {...existingPath, key: FOLDER, ask: 'Folder with the backups:', when: (answers) => source(answers) === FOLDER},
    {
      key: '--from',
      when: (answers) => source(answers) !== KIT,
      follows: (answers) => [pathIn(answers, source(answers) === FOLDER ? FOLDER : '?source')],
    },
    {
      key: '?has-kit',
      ask: 'Do you have the recovery kit as a file?',
      when: (answers) => source(answers) !== KIT,
      choices: () => [
        {value: 'yes', text: 'Yes', details: 'it opens encrypted backups, and proves that the backups are yours'},
        {value: 'no', text: 'No', details: 'homelab then cannot check who wrote the backups'},
      ],
    },
    {...existingPath, key: KIT, ask: 'Recovery kit file:', when: usesKit},
    {key: '--kit', when: usesKit, follows: (answers) => [pathIn(answers, KIT)]},
  ]
}
