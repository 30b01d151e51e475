import {Flags} from '@oclif/core'
import {parseIgnoreFlag, type IgnoreRule} from '../../domain/audit/ignore.js'
import {parsedBy} from '../flags.js'

export const ignoreFlag = {
  ignore: Flags.custom<IgnoreRule>({parse: parsedBy(parseIgnoreFlag)})({
    description:
      'Silence a backup finding that is intended; repeatable. GUEST is a name, a VMID, a pattern such as k3s-*, or a tag such as tag=lab. Default: all guests.',
    helpValue: 'CODE[:GUEST]',
    multiple: true,
    multipleNonGreedy: true,
  }),
}
