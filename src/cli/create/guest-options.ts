import {Flags, type Interfaces} from '@oclif/core'
import {defined} from '../../domain/defined.js'
import {startupValue} from '../../domain/guest-config/startup-order.js'
import {dryRunFlag, ifNotExistsFlag, nativeFlag, parallelFlags, waitFlags, warningsFlag} from '../flags.js'
import {waitForFlag} from '../guest/wait-for-flag.js'
import {overcommitFlag, ceilingOf, memoryCeilingFlag, vmidFlag} from '../placement-flags.js'
import {specField} from './description-file.js'
import {asIs, count, inGroup, list, only, option, text, typedOptions, yesNo} from './options.js'

/** Options that VMs and containers have in common. */
export const guestOptions = {
  ...inGroup('SOURCE', {
    linked: only("Create a linked clone, which shares the template's disks instead of copying them.", {
      exclusive: ['storage'],
    }),
    class: text('Use a machine class, a named set of guest settings in your config file.', 'CLASS'),
  }),
  node: text('Node to create the guest on. Default: auto.', 'NODE'),
  storage: text(
    "Storage for the disks. Default: the template's storage, or the disk pool with the most free space.",
    'STORAGE',
  ),
  vmid: option(
    vmidFlag({
      description: 'VMID, or a range like 2000-2999. Default: a free VMID.',
    }),
    specField.vmid,
    {},
  ),
  count: count(
    'Create this many guests, named NAME-1, NAME-2 and so on. Static IP addresses count up from the given one.',
    {max: 100},
  ),
  pool: text('Add the guest to this resource pool.', 'POOL'),
  tag: list('Add a tag to the guest', 'TAG', {key: 'tags', api: 'tags'}),
  description: text('Description, shown as notes in the Proxmox VE web UI.', 'TEXT', {send: asIs}),
  startup: text(
    "Position of the guest in the node's startup order, and delays in seconds, e.g. order=2,up=30,down=60.",
    'ORDER',
    {send: startupValue},
  ),
  start: only('Start the guest after creating it.'),
  'rm-on-failure': only(
    'Delete the new guest if a later setup step fails or times out (exit code 11), or if you press Ctrl-C.',
  ),
}

/** Flags of commands that create guests, in addition to the guest's options. */
export const creationFlags = {
  file: Flags.string({
    char: 'f',
    description: 'Read guest definitions from a YAML or JSON file, or - for stdin. Flags take precedence.',
    helpGroup: 'SOURCE',
    helpValue: 'FILE',
  }),
  'allow-root-options': Flags.boolean({
    description: 'Let the guest file set root-only options. This gives its author root access to the node.',
    helpGroup: 'SOURCE',
  }),
  'no-ssh-key': Flags.boolean({
    description: 'Do not add your default SSH public key to a guest that has no other key.',
    exclusive: ['ssh-key', 'ssh-key-agent', 'ssh-key-url'],
  }),
  ...overcommitFlag,
  ...memoryCeilingFlag,
  'allow-duplicate': Flags.boolean({
    description: 'Allow a name or static IP address that another guest already uses, or a name of only digits.',
  }),
  replace: Flags.boolean({description: 'Let --set replace a disk that comes from the template with a new volume.'}),
  ...ifNotExistsFlag,
  ...waitFlags,
  ...waitForFlag,
  ...dryRunFlag,
  ...nativeFlag,
  ...parallelFlags,
  ...warningsFlag,
}

export type CreationFlags = Interfaces.InferredFlags<typeof creationFlags>

export interface GuestArgs {
  readonly name?: string | undefined
  readonly template?: string | undefined
}

/** The options on the command line, with the keys that they have in a file. */
export function typedGuest(
  table: Parameters<typeof typedOptions>[0],
  {name, template}: GuestArgs,
  flags: Partial<CreationFlags>,
): object {
  const {overcommit} = flags
  return {...typedOptions(table, {...flags}), ...defined({name, template, memoryCeiling: ceilingOf(flags), overcommit})}
}

/** Boot options. Their value in the API differs: containers have booleans, VMs numbers. */
export const bootOptions = (send: typeof asIs) => ({
  'on-boot': yesNo('Start the guest when its node boots.', {send}),
  protection: yesNo('Protect the guest and its disks from deletion.', {send}),
})
