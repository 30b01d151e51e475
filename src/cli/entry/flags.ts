import {Flags, type Interfaces} from '@oclif/core'
import {ok} from 'neverthrow'
import {flagOf, type EntryField, type EntryKind} from '../../domain/entry/kind.js'
import {fail} from '../../domain/failure.js'
import {countFlag, parsedBy, textFlag, textsFlag} from '../flags.js'
import {openChoiceFlag} from '../open-choices.js'

const dayFlag = Flags.custom<Date>({
  helpValue: 'YYYY-MM-DD',
  parse: parsedBy((text) => {
    const day = new Date(`${text}T23:59:59`)
    // JavaScript reads February 31 as March 3.
    return /^\d{4}-\d\d-\d\d$/.test(text) && day.getDate() === Number(text.slice(8))
      ? ok(day)
      : fail('usage', `invalid date "${text}"`, {hint: 'use YYYY-MM-DD, e.g. 2027-01-31'})
  }),
})

const nodeFlag = textFlag('Node name. The node name is optional if there is only one node.', 'NODE')
const firewallFlags = {
  guest: textFlag('Use the firewall of this VM or container instead of the cluster firewall.', 'NAME'),
  node: textFlag('Use the firewall of this node instead of the cluster firewall.', 'NODE'),
}

/** Flags that select the owner of the entries. */
export const ownerFlags = {
  node: {node: nodeFlag},
  firewall: firewallFlags,
  'firewall-rules': {
    ...firewallFlags,
    group: textFlag('Use the firewall rules of this security group instead of the cluster firewall rules.', 'NAME'),
  },
}

/** Flags for all fields that can be set. */
export function fieldFlags(
  {fields, path}: EntryKind,
  isNew: boolean,
  isWanted: (field: EntryField) => boolean = () => true,
): Interfaces.FlagInput {
  return Object.fromEntries(
    Object.entries(fields).flatMap(([name, field]) => {
      const {flag: description, isRequired, type} = field
      if (description === undefined || !isWanted(field)) return []

      const flag = flagFor(description, field, path)
      return [
        [
          type === 'secret' ? `${flagOf(name)}-file` : flagOf(name),
          isNew && isRequired === true ? {...flag, required: true} : flag,
        ],
      ]
    }),
  )
}

function flagFor(description: string, field: EntryField, path: string): Interfaces.FlagInput[string] {
  const {api, choices, type = 'text'} = field
  switch (type) {
    case 'flag':
    case 'inverse':
      return Flags.boolean({allowNo: true, description})
    case 'time':
      return dayFlag({description})
    case 'number':
      return countFlag({description, min: 0})
    case 'texts':
      return textsFlag(`${description} Can be repeated.`, 'TEXT')
    case 'secret':
      return textFlag(`Read ${description} from this file (mode 0600). Use - for stdin.`, 'FILE')
    case 'list':
      return textFlag(description, 'a,b')
    case 'text':
      if (choices === undefined) return textFlag(description, 'TEXT')
      // The server cannot name the valid choices for a part of the path. It would only call the path not implemented.
      if (path.includes(`{${api}}`)) return Flags.string({description, options: [...choices]})
      return openChoiceFlag(description, choices)
  }
}
