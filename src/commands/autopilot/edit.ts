import path from 'node:path'
import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {jobConflicts, mayConflictWithJob} from '../../autopilot/backup/job-settings.js'
import {frequentBackupNotes, mayKeepLess, retentionLosses} from '../../autopilot/backup/retention-losses.js'
import {AutopilotCommand} from '../../autopilot/cli/command.js'
import {describeKeys} from '../../autopilot/config/key-help.js'
import {checkUnambiguous, findAutopilotFile} from '../../autopilot/config/load.js'
import {checkEditable, saveConfig} from '../../autopilot/config/save.js'
import type {KnownGuest} from '../../autopilot/core/settings/known-guest.js'
import type {AutopilotSettings} from '../../autopilot/core/settings/settings.js'
import {confirmFlags} from '../../cli/flags.js'
import {reportFailure} from '../../cli/output/report.js'
import {editText, type EditedText} from '../../cli/process/editor.js'
import {failure, type Failure} from '../../domain/failure.js'
import {homelab, prose, sentences} from '../../domain/text/advice.js'

export default class AutopilotEdit extends AutopilotCommand {
  static override summary = 'Edit the autopilot config file, and validate it before saving.'
  static override description = [
    'Opens a copy of the config file in $VISUAL, $EDITOR or vi (Notepad on Windows). When you close the editor, a valid copy replaces the config file, and a running daemon picks up the change. If the copy has errors, the command shows them and offers to edit it again.',
    'If a new retention policy or schedule would delete backups that are kept today, the command lists them and asks first.',
    'If the config file changes while you edit, nothing is saved and the exit code is 6. Whenever your text is not saved, the command names the file that holds it.',
  ].join('\n\n')
  static override examples = ['<%= config.bin %> <%= command.id %>', 'EDITOR=nano <%= config.bin %> <%= command.id %>']
  static override flags = confirmFlags
  /** For the search of the help, which must not import the autopilot (`cli/help-index.ts`). */
  static configKeys = describeKeys()

  protected override readonly needsCurrentFile = true
  /** The latest text that the user has closed the editor with. */
  private edited: EditedText | undefined

  async run() {
    const {flags} = await this.parse(AutopilotEdit)
    const {environment, signal} = this
    const onUnapproved = (ignored: string): void =>
      this.note(prose`ignoring ${ignored}; to approve it: ${homelab`config trust ${ignored}`}`)
    const file = this.unwrap(findAutopilotFile(environment, {file: this.file, onUnapproved}))
    // The config file is not loaded, because it may be invalid.
    const before = this.unwrap(checkEditable(file, environment))
    const text = await this.editUntilValid(file, before)
    if (text === before) {
      await this.edited?.discard()
      return this.present({file, changed: false}, {text: 'nothing was changed', nameKey: 'file'})
    }

    await this.confirmRetention(file, before, text, flags.yes)
    const saved = await saveConfig(
      {environment, file, signal},
      () => ok([{file, before, after: text}]),
      this.runtime.now(),
    )
    if (saved.isErr()) this.failAndKeepText(saved.error)

    await this.edited?.discard()
    if (saved.value !== undefined) this.note(`the previous version is in ${saved.value}`)

    const isDeployed = this.deploymentRecord() !== undefined
    const next = isDeployed ? homelab`autopilot deploy` : homelab`autopilot validate --online`
    const purpose = isDeployed ? 'To apply it in the container' : 'To test it against your servers'
    return this.present({file, changed: true, next}, {text: prose`saved ${file}\n${purpose}: ${next}`, nameKey: 'file'})
  }

  private async editUntilValid(file: string, before: string): Promise<string> {
    for (;;) {
      const edited = await editText(this.edited?.text ?? before, path.basename(file), this.runtime)
      if (edited.isErr()) this.failAndKeepText(edited.error)

      await this.edited?.discard()
      this.edited = edited.value
      const {text} = edited.value
      if (text === before) return text

      const settings = await this.load({file, text})
        .andThrough(checkUnambiguous)
        .andThrough((loaded) => new ResultAsync(this.checkNotEmptied(loaded)))
        .andThrough((loaded) => new ResultAsync(this.checkJobs(loaded)))
      if (settings.isOk()) {
        for (const warning of settings.value.warnings) await this.warning(warning)
        return text
      }

      const invalid = settings.error
      if (!this.prompt.possible) this.failAndKeepText(invalid)

      await reportFailure(invalid, this.runtime, false)
      const again = await this.prompt.confirm('Edit the file again?', '--no-input', true)
      if (!again.unwrapOr(false)) this.failAndKeepText(failure(invalid.kind, `${file} was not changed`))
    }
  }

  private async checkJobs(settings: AutopilotSettings): Promise<Result<void, Failure>> {
    if (!settings.services.some(mayConflictWithJob)) return ok()

    const [conflict] = await jobConflicts(await this.openWith(settings, 'read'), settings.services)
    return conflict === undefined ? ok() : err(conflict.error)
  }

  /** Shows the backups that the new text expires, and ends the command unless the user agrees. */
  private async confirmRetention(file: string, before: string, after: string, isConfirmed: boolean): Promise<void> {
    const load = (text: string, guests: readonly KnownGuest[] = []) =>
      this.load({file, text, guests, onUnapproved() {}})
    const edited = await this.unwrap(load(after))
    const unedited = (await load(before)).unwrapOr(undefined)
    for (const note of frequentBackupNotes(unedited, edited, this.runtime.now())) this.note(note)
    if (!mayKeepLess(unedited, edited, this.runtime.now())) return

    const autopilot = await this.openWith(edited, 'read')
    const guests = autopilot.state.guests()
    const previous = (await load(before, guests)).unwrapOr(undefined)
    const isDeployed = this.deploymentRecord() !== undefined
    const losses = retentionLosses(autopilot, previous, await this.unwrap(load(after, guests)), {isDeployed})
    for (const loss of losses) await this.warning(loss)
    if (losses.length === 0 || isConfirmed) return

    const agreed = await this.prompt.confirm('Save the new retention policy?', '--yes')
    if (agreed.isErr()) this.failAndKeepText(agreed.error)
    if (!agreed.value) this.failAndKeepText(failure('refused', `cancelled: ${file} was not changed`))
  }

  private failAndKeepText(failed: Failure): never {
    const editedFile = this.edited?.file
    if (editedFile === undefined || failed.details?.editedFile !== undefined) this.fail(failed)

    const hint = sentences(failed.hint, `Your text is in ${editedFile}`)
    this.fail({...failed, hint, details: {...failed.details, editedFile}})
  }
}
