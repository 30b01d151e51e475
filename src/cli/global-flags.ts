import {Flags, type Interfaces} from '@oclif/core'
import {textFlag} from './flags.js'
import {OUTPUT_FORMATS} from './output/format.js'

/** Help group of these flags. `help` omits it, because `help flags` explains them. */
const GLOBAL_GROUP = 'Global'

/** The flags every command has. */
export const globalFlags = {
  json: Flags.boolean({
    description:
      'Print one JSON document, also on errors (same as -o json). In list, show and status commands, --json a,b prints only the fields a and b.',
    helpGroup: GLOBAL_GROUP,
  }),
  output: Flags.option({options: OUTPUT_FORMATS})({
    char: 'o',
    description: `Output format: ${OUTPUT_FORMATS.join(', ')}. Default: table.`,
    env: 'HOMELAB_OUTPUT',
    helpGroup: GLOBAL_GROUP,
    helpValue: 'FORMAT',
  }),
  jq: textFlag(
    'Filter JSON output with a jq expression. Strings are printed without quotes. An error goes only to stderr.',
    'EXPR',
    GLOBAL_GROUP,
  ),
  quiet: Flags.boolean({
    char: 'q',
    description: 'Suppress all messages on stderr except errors.',
    env: 'HOMELAB_QUIET',
    helpGroup: GLOBAL_GROUP,
  }),
  verbose: Flags.boolean({
    char: 'v',
    description: 'Print detailed messages to stderr.',
    env: 'HOMELAB_VERBOSE',
    helpGroup: GLOBAL_GROUP,
  }),
  debug: Flags.boolean({
    description: 'Log API requests and the source of errors. Secrets are redacted.',
    env: 'HOMELAB_DEBUG',
    helpGroup: GLOBAL_GROUP,
  }),
  context: Flags.string({
    char: 'c',
    description: 'Name of the context (saved cluster connection) to use.',
    env: 'HOMELAB_CONTEXT',
    helpGroup: GLOBAL_GROUP,
    helpValue: 'NAME',
  }),
  'no-project': Flags.boolean({
    description: 'Ignore project files (homelab.yaml).',
    env: 'HOMELAB_NO_PROJECT',
    helpGroup: GLOBAL_GROUP,
  }),
  'no-input': Flags.boolean({
    description: 'Disable prompts, and fail if input is required.',
    env: 'HOMELAB_NO_INPUT',
    helpGroup: GLOBAL_GROUP,
  }),
}

export type GlobalFlags = Interfaces.InferredFlags<typeof globalFlags>
