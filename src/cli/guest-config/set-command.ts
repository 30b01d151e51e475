import {Args, Flags} from '@oclif/core'
import {compact} from '../../domain/compact.js'
import {checkNoRawLxcKey} from '../../domain/guest-config/keys.js'
import {checkSingleOwner, givenAddresses} from '../../domain/guest-config/static-addresses.js'
import {guestLabel, guestNoun, type Guest, type GuestType} from '../../domain/guest.js'
import {shellLine} from '../../domain/text/shell-words.js'
import {
  ConfigService,
  nameKey,
  type ConfigRequest,
  type ConfigPreview,
  type ConfigChange,
} from '../../services/guest-config/config.js'
import {BaseCommand} from '../base-command.js'
import {confirm} from '../change.js'
import {duplicateFlag, textsFlag, replaceFlag} from '../flags.js'
import {changeGuests, guestActionFlags, isSelection, selectGuests} from '../guest/action-command.js'
import type {FlagValues} from '../list-command.js'
import {createNodeShell} from '../node/node-shell.js'
import {changedSentence, plannedSentence} from './change-text.js'
import {namesAndPairs, readPairs} from './pairs.js'
import {withVariables, type VariableFlags} from './variable-flags.js'

export type ConfigSetFlags = FlagValues<typeof GuestConfigSetCommand.flags>

/** Keys that are often written without `=`. */
const FREQUENT_KEYS: ReadonlySet<string> = new Set([
  'cores',
  'description',
  'hostname',
  'memory',
  'name',
  'onboot',
  'swap',
  'tags',
])

/** `vm config set` and `lxc config set`. */
export abstract class GuestConfigSetCommand extends BaseCommand {
  static override strict = false
  static override description = `Pass each setting as key=value, using the Proxmox VE option names. Use key=@FILE to read a value from a file, or key=@- to read it from stdin. You can select guests with -l or --all instead of naming them.

The output lists any changes that take effect only after the guest restarts. If someone else changes the configuration at the same time, nothing is applied and the exit code is 6.`

  static override args = {
    name: Args.string({description: 'Guest names or VMIDs, followed by key=value settings.', required: false}),
  }

  static override flags = {
    ...guestActionFlags,
    unset: Flags.string({
      aliases: ['delete'],
      description:
        'Remove these options from the guest configuration. Removing a disk option detaches the disk as unusedN, and removing unusedN deletes its data.',
      helpValue: 'KEY[,KEY]',
      multiple: true,
      multipleNonGreedy: true,
    }),
    revert: textsFlag('Discard the pending changes to these guest options.', 'KEY[,KEY]'),
    ...duplicateFlag,
    ...replaceFlag,
  }

  override async run() {
    const {argv, flags} = await this.parse(this.ctor as typeof GuestConfigSetCommand)
    return setConfig(this, this.guestType, argv as string[], flags)
  }
}

/**
 * Sets, deletes and reverts keys in the configurations of guests.
 * @param words names or VMIDs of guests, and `key=value` settings
 */
export async function setConfig(
  command: BaseCommand,
  type: GuestType,
  words: readonly string[],
  flags: ConfigSetFlags & VariableFlags,
) {
  // Raw LXC lines are often pasted as `key: value` and repeat their key, which would cause misleading errors below.
  const keys = compact(words.map((word) => /^([\w.]+) *[:=]/.exec(word)?.[1]))
  command.unwrap(checkNoRawLxcKey(type, keys))
  const {names, pairs} = namesAndPairs(words)
  refuseKeyWithoutEquals(command, names)

  const guests = await selectGuests(command, type, names, flags)
  if (guests.length === 0) command.note(`no ${guestNoun(type)}s found`)

  const allPairs = await command.unwrap(withVariables(command, pairs, flags))
  const set = await command.unwrap(readPairs(allPairs, command.runtime))
  const config = await command.use(ConfigService)
  const request = await command.unwrap(
    config.check(type, {
      set,
      delete: keysIn(flags.unset),
      deleteVariables: keysIn(flags['unset-env']),
      revert: keysIn(flags.revert),
      allowDuplicate: flags['allow-duplicate'],
      replace: flags.replace,
    }),
  )
  if (!flags['allow-duplicate']) {
    refuseSharedName(command, type, guests, request)
    command.unwrap(checkSingleOwner(givenAddresses(type, request.set), guests))
  }

  return changeGuests<ConfigPreview, ConfigChange>(command, flags, {
    verb: 'configure',
    past: 'configured',
    targets: guests,
    several: isSelection(flags) || names.length > 1,
    plan: async (guest) => config.plan(guest, {...request, ssh: await createNodeShell(command)}),
    planned: (preview, guest) => plannedSentence(guest, preview, 'configure'),
    question: () => confirmDiskDeletion(command, guests, request, flags),
    done: (changed) => changedSentence(changed, 'configured'),
  })
}

/** `web memory 4096` would otherwise be read as three guests. */
function refuseKeyWithoutEquals(command: BaseCommand, names: readonly string[]): void {
  const [, key = '', value = ''] = names
  if (names.length !== 3 || !FREQUENT_KEYS.has(key)) return

  command.fail('usage', `"${key}" is not a guest`, {hint: `did you mean: ${shellLine([`${key}=${value}`])}`})
}

function refuseSharedName(
  command: BaseCommand,
  type: GuestType,
  guests: readonly Guest[],
  request: ConfigRequest,
): void {
  const key = nameKey(type)
  const name = request.set[key]
  if (name === undefined || guests.length < 2) return

  command.fail('already-exists', `${key}=${name} would give ${guests.length} guests the same name`, {
    hint: 'Rename them one by one, or add --allow-duplicate',
    details: {field: key, value: name, vmids: guests.map(({vmid}) => vmid)},
  })
}

/** Deleting an `unusedN` key destroys the disk. No other change needs a confirmation. */
async function confirmDiskDeletion(
  command: BaseCommand,
  guests: readonly Guest[],
  request: ConfigRequest,
  flags: ConfigSetFlags,
): Promise<void> {
  const disks = (request.delete ?? []).filter((key) => /^unused\d+$/.test(key))
  if (disks.length === 0) return

  const owners = guests.map((guest) => guestLabel(guest)).join(', ')
  await confirm(command, `Remove the disk ${disks.join(', ')} of ${owners} and its data?`, flags)
}

function keysIn(lists: readonly string[] | undefined): string[] {
  return (lists ?? []).flatMap((list) => list.split(/[,\s]+/)).filter((key) => key !== '')
}
