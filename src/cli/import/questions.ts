import {ok, type Result} from 'neverthrow'
import {parseNetSpec} from '../../domain/device/net-spec.js'
import {fail, type Failure} from '../../domain/failure.js'
import type {SourceNic} from '../../domain/import/metadata.js'
import type {ImportSource} from '../../domain/import/source.js'
import {askQuestions, type Answers, type Choice, type Question} from '../terminal/questions.js'

const NONE = 'none'

/** Asks which VM to import. Like the other questions, it fails with `interrupted` if the user cancels. */
export async function askSource(
  sources: readonly ImportSource[],
  signal: AbortSignal,
): Promise<Result<ImportSource, Failure>> {
  const choices = sources.map(({name, nodes, volume}, index) => ({
    value: String(index),
    text: name,
    details: `${volume} on ${nodes.join(', ')}`,
  }))
  return (await askOne('VM to import:', choices, signal)).map((index) => sources[Number(index)] as ImportSource)
}

/**
 * Asks for the bridge and the VLAN of each NIC, and returns the answers as values of `--net`. Fails with `interrupted`
 * if the user cancels.
 */
export async function askNets(
  nics: readonly SourceNic[],
  bridges: readonly string[],
  signal: AbortSignal,
): Promise<Result<string[], Failure>> {
  // Without a list of bridges, the user types the name.
  const choices = bridges.length === 0 ? [] : [...choicesOf(bridges), {value: NONE, text: 'leave this NIC out'}]
  const questions = nics.flatMap(({mac, model, slot}): Question[] => [
    {key: slot, ask: `Bridge for ${slot} (${mac ?? model}):`, choices: () => choices},
    {
      key: `${slot} vlan`,
      ask: `VLAN for ${slot}:`,
      when: (answers) => answers[slot]?.[0] !== NONE,
      usual: () => NONE,
      check: (text) =>
        text === NONE || (/^\d+$/.test(text) && parseNetSpec(`vlan=${text}`, 'qemu').isOk())
          ? undefined
          : 'use a number from 1 to 4094, or none',
    },
  ])
  return (await ask(questions, signal)).map((answers) =>
    nics.map(({slot}) => {
      const [vlan] = answers[`${slot} vlan`] ?? []
      return `${slot}=${answers[slot]?.[0]}${vlan === undefined ? '' : `,vlan=${vlan}`}`
    }),
  )
}

function choicesOf(values: readonly string[]): Choice[] {
  return values.map((value) => ({value, text: value}))
}

async function askOne(text: string, choices: readonly Choice[], signal: AbortSignal): Promise<Result<string, Failure>> {
  const answers = await ask([{key: 'answer', ask: text, choices: () => choices}], signal)
  return answers.map(({answer}) => answer?.[0] ?? '')
}

async function ask(questions: readonly Question[], signal: AbortSignal): Promise<Result<Answers, Failure>> {
  const answers = await askQuestions(questions, {}, signal)
  return answers === undefined ? fail('interrupted', 'cancelled') : ok(answers)
}
