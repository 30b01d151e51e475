import {Flags, type Interfaces} from '@oclif/core'

/** A flag whose choices appear in help and completion, but which accepts any value, because a newer server may have more. */
export function openChoiceFlag(description: string, choices: readonly string[]) {
  return Object.assign(Flags.string({description, options: [...choices]}), {hasOpenChoices: true})
}

/** Hides open choices from oclif's parser, which would refuse other values. */
export function withoutOpenChoices(flags: Interfaces.FlagInput | undefined): Interfaces.FlagInput {
  const entries = Object.entries(flags ?? {}).map(([name, flag]) => [
    name,
    'hasOpenChoices' in flag ? {...flag, options: undefined} : flag,
  ])
  return Object.fromEntries(entries) as Interfaces.FlagInput
}
