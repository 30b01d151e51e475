import {ownerLabel, type Backup} from '../../domain/backup/backup.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import {asBytes, asTime} from '../output/human.js'
import type {Answers, Question} from '../terminal/questions.js'

const AS_COPY = {value: 'copy', text: 'Restore as a new guest', details: 'the original is not changed'}
const BRING_BACK = {value: 'return', text: 'Bring back the deleted guest', details: 'with its VMID and its network'}
const MOVE = {value: 'move', text: 'Move the guest here', details: 'with its name and its network, and a free VMID'}
const OVERWRITE = {
  value: 'in-place',
  text: 'Overwrite the original',
  details: 'the guest is stopped, backed up and overwritten',
}

/** Asks for the backup to restore, and whether to overwrite an existing guest. */
export function restoreQuestions(
  backups: readonly Backup[],
  given: Backup | undefined,
  isSettled: boolean,
  vmidsInUse: ReadonlySet<number | undefined>,
): readonly Question[] {
  const newest = backups.toSorted((a, b) => naturalOrder(b.time, a.time))
  const isWay = (way: string) => (answers: Answers) => answers['?way']?.[0] === way
  const chosen = (answers: Answers): Backup | undefined =>
    given ?? newest.find(({volume}) => volume === answers['backup']?.[0])
  const isDeleted = (answers: Answers): boolean => !vmidsInUse.has(chosen(answers)?.vmid)
  const which: Question = {
    key: 'backup',
    ask: 'Which backup?',
    choices: () =>
      newest.map((backup) => ({
        value: backup.volume,
        text: `${asTime(backup.time).slice(0, 16)}  ${backup.guest ?? backup.vmid ?? backup.volume}`,
        details: `${ownerLabel(backup)}, ${asBytes(backup.sizeBytes ?? 0)} on ${backup.storage}`,
      })),
  }
  const how: readonly Question[] = [
    {
      key: '?way',
      ask: 'How do you want to restore it?',
      choices: (answers) => {
        if (chosen(answers)?.uploaded) return [MOVE, AS_COPY]
        return isDeleted(answers) ? [BRING_BACK, AS_COPY] : [AS_COPY, OVERWRITE]
      },
    },
    {
      key: '--as',
      ask: 'Name of the new guest:',
      when: isWay('copy'),
      usual: () => undefined,
      check: (name) => (name === given?.guest ? 'this is the name of the original' : undefined),
    },
    {key: '--keep-identity', follows: (answers) => (isWay('move')(answers) ? ['yes'] : [])},
    {key: '--in-place', follows: (answers) => (isWay('in-place')(answers) ? ['yes'] : [])},
    {key: '--stop', follows: (answers) => (isWay('in-place')(answers) ? ['yes'] : [])},
  ]
  return [...(given === undefined ? [which] : []), ...(isSettled ? [] : how)]
}
