import {Args} from '@oclif/core'
import {failure, type Failure} from '../../domain/failure.js'
import {
  configDifferences,
  differenceLines,
  readConfigValue,
  type ConfigValues,
} from '../../domain/guest-config/config.js'
import {formatConfigText, isEditable, parseConfigText} from '../../domain/guest-config/text.js'
import {guestOnNode, guestLabel} from '../../domain/guest.js'
import {sentences} from '../../domain/text/advice.js'
import {
  ConfigService,
  type ConfigChange,
  type ConfigPlan,
  type ConfigReading,
  type ConfigRequest,
} from '../../services/guest-config/config.js'
import {GuestService} from '../../services/lookup/guests.js'
import {BaseCommand} from '../base-command.js'
import {confirmFlags, duplicateFlag, waitFlags, replaceFlag} from '../flags.js'
import {editText, type EditedText} from '../process/editor.js'
import {changedSentence} from './change-text.js'

/** Opens a configuration in an editor, and sends the changes. */
export abstract class GuestConfigEditCommand extends BaseCommand<ConfigChange> {
  static override description = `The guest configuration opens in $VISUAL, $EDITOR or vi (Notepad on Windows). Delete a line in the editor to remove that option from the guest. When you close the editor, the command shows a diff and asks for confirmation.

If someone else changes the configuration while you edit, nothing is applied and the exit code is 6. Edits that conflict with someone else's change are saved to a file.`

  static override args = {name: Args.string({description: 'Name or VMID of the guest.', required: true})}
  static override flags = {...duplicateFlag, ...replaceFlag, ...confirmFlags, ...waitFlags}

  override async run(): Promise<ConfigChange> {
    const {args, flags} = await this.parse(GuestConfigEditCommand)
    const guests = await this.use(GuestService)
    const configs = await this.use(ConfigService)
    const guest = await this.unwrap(guests.find(this.guestType, args.name))
    const reading = await this.unwrap(configs.read(guest))
    const text = formatConfigText(reading.values, headingFor(reading))
    this.progress.stop()
    const edited = await this.unwrap(editText(text, `${guest.type}-${guest.vmid}.conf`, this.runtime))
    const written = parseConfigText(edited.text)
    if (written.isErr()) return this.fail(kept(written.error, edited))

    const request = requestFor(reading, written.value)
    if (request === undefined) return this.#nothingDone(edited, reading)

    const plan = await configs
      .check(this.guestType, {...request, allowDuplicate: flags['allow-duplicate'], replace: flags.replace})
      .andThen((checked) => configs.planFor(reading, checked))
    if (plan.isErr()) return this.fail(kept(plan.error, edited))
    if (!flags.yes) await this.#confirm(plan.value, edited)

    const changed = await plan.value.apply({...this.waitOptions(flags), detach: !flags.wait})
    if (changed.isErr()) return this.fail(kept(changed.error, edited))

    await edited.discard()
    for (const text of changed.value.warnings ?? []) await this.warning(text)
    return this.present(changed.value, {text: changedSentence(changed.value, 'changed')})
  }

  async #confirm({preview: {changes}, reading}: ConfigPlan, edited: EditedText): Promise<void> {
    for (const line of differenceLines(changes)) this.note(line)

    const lost = changes.filter(({key, after}) => after === undefined && /^unused\d+$/.test(key)).map(({key}) => key)
    if (lost.length > 0) await this.warning(`the disk ${lost.join(', ')} is removed with its data`)

    const sure = await this.prompt.confirm(`Apply these changes to ${guestLabel(reading.guest)}?`, '--yes')
    if (sure.isErr()) this.fail(kept(sure.error, edited))
    else if (!sure.value) this.fail(kept(failure('refused', 'cancelled: nothing was changed'), edited))
  }

  async #nothingDone(edited: EditedText, {guest}: ConfigReading): Promise<ConfigChange> {
    await edited.discard()
    const unchanged = {...guestOnNode(guest), status: guest.status, changed: false, changes: []}
    return this.present(unchanged, {text: 'nothing was changed'})
  }
}

function headingFor({guest}: ConfigReading): string[] {
  return [
    `Configuration of ${guestLabel(guest)} on ${guest.node}.`,
    'Lines that start with # are ignored. Delete a line to remove its key.',
    'Values with several lines follow their key, indented by two spaces.',
    '',
  ]
}

/** The request for the edited text; undefined if nothing was changed. */
function requestFor(
  {guest, values}: ConfigReading,
  written: Readonly<Record<string, string>>,
): ConfigRequest | undefined {
  const before = Object.fromEntries(Object.entries(values).filter(([key]) => isEditable(key)))
  const after: ConfigValues = Object.fromEntries(
    Object.entries(written).map(([key, text]) => [key, readConfigValue(guest.type, key, text) ?? text]),
  )
  const differences = configDifferences(before, after)
  if (differences.length === 0) return undefined

  const set = differences.filter(({key}) => key in written).map(({key}) => [key, written[key] ?? ''])
  return {
    set: Object.fromEntries(set) as Record<string, string>,
    delete: differences.filter(({key}) => !(key in written)).map(({key}) => key),
  }
}

/** Adds the path of the edited file to a failure, so that the user's changes are not lost. */
function kept(failed: Failure, {file}: EditedText): Failure {
  return {
    ...failed,
    hint: sentences(failed.hint, `Your edits are saved in ${file}`),
    details: {...failed.details, editedFile: file},
  }
}
