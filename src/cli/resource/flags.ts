import {Flags} from '@oclif/core'
import {ok} from 'neverthrow'
import {fail} from '../../domain/failure.js'
import {parsedBy} from '../flags.js'
import type {FlagValues} from '../list-command.js'
import {parseLocalPath} from '../parser-input.js'

export const filesFlag = Flags.custom<string>({
  parse: parseLocalPath,
  char: 'f',
  description: 'Resource file, or folder that is searched for YAML and JSON files. Use - for standard input.',
  helpValue: 'PATH',
})

const setFlag = Flags.custom<string>({
  helpValue: 'NAME',
  parse: parsedBy((name) =>
    /^\w[\w.-]{0,62}$/.test(name)
      ? ok(name)
      : fail('usage', `invalid name "${name}"`, {hint: 'Use letters, digits, dots and hyphens'}),
  ),
})

/** The flags that `destroy` shares with `apply --prune`. */
export const pruneFlags = {
  set: setFlag({
    description:
      'Name of this set of files, which marks its guests. Default: derived from the absolute path of the files.',
  }),
  'allow-no-backup': Flags.boolean({
    description:
      'Delete guests even if they have no backup from the last 24 hours, or if an offline node may use their disks.',
  }),
}

/** Flags that change the plan, so `diff` takes them as well as `apply`. */
export const planFlags = {
  prune: Flags.boolean({description: 'Delete the guests that this set of files created and no longer describes.'}),
  replace: Flags.string({
    description: 'Delete this guest, or each guest of this group, and create it again from its file; repeatable.',
    helpValue: 'NAME',
    multiple: true,
  }),
  force: Flags.boolean({description: 'Also replace guests that match their files.', dependsOn: ['replace']}),
  ...pruneFlags,
  'allow-root-options': Flags.boolean({
    description: 'Let the files change root-only options of guests. This gives their author root access to the node.',
  }),
  'empty-disks': Flags.boolean({
    description:
      'Create guests that have no template or image, such as exported ones, with empty disks. Not for templates.',
  }),
  secrets: Flags.boolean({
    description: 'Also send the secrets of resources that already exist. Secrets cannot be compared.',
  }),
}

export const restartFlag = {
  restart: Flags.boolean({description: 'Restart running guests whose changes need it, one at a time.'}),
}

export type PlanFlags = FlagValues<typeof planFlags>
