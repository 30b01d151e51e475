import path from 'node:path'
import {Flags} from '@oclif/core'
import * as z from 'zod/mini'
import {AutopilotCommand} from '../../autopilot/cli/command.js'
import {kitOutputSchema, withOwnersKey} from '../../autopilot/restore/kit/deployed.js'
import {isKitCurrent, kitText, protectOutput, recoveryKit, saveKit, type Kit} from '../../autopilot/restore/kit/kit.js'
import {confirm} from '../../cli/change.js'
import {confirmFlags, textFlag} from '../../cli/flags.js'
import {EXIT_CODES} from '../../domain/failure.js'

export default class AutopilotRecoveryKit extends AutopilotCommand {
  static override summary = 'Print the instructions and passwords for disaster recovery.'
  static override description = [
    'The recovery kit contains the address and password of one backup destination, the signing key, the encryption keys of storages and the SSH logins of SFTP servers. Unless that destination is encrypted and off-site, the kit also has the passwords of the other destinations. `homelab autopilot recover --kit` reads everything else from the recovery bundle.',
    'Print the recovery kit on paper and keep it in another building. An encrypted backup cannot be restored without its password.',
  ].join('\n\n')
  static override examples = [
    {
      description: 'Create a printable page with QR codes',
      command: '<%= config.bin %> <%= command.id %> --html --to kit.html',
    },
    '<%= config.bin %> <%= command.id %> --to /media/stick/kit.yaml',
    '<%= config.bin %> <%= command.id %>',
  ]
  static override flags = {
    html: Flags.boolean({description: 'Output the recovery kit as a printable HTML page with QR codes.'}),
    destination: textFlag('Destination that the kit opens first. Default: the one most likely to survive.', 'NAME'),
    to: textFlag('Write the recovery kit to a file that only you can read, and that file backups leave out.', 'FILE'),
    check: Flags.boolean({
      description: 'Print no kit, and exit with 10 unless the last printed one is current.',
      exclusive: ['destination', 'html', 'to'],
    }),
    ...confirmFlags,
  }

  async run() {
    const {flags} = await this.parse(AutopilotRecoveryKit)
    if (flags.check) return this.#check()

    await confirm(this, 'Print the passwords of all backups?', flags)
    const {kit, remember} = await this.#collect(flags.destination)
    for (const item of kit.missing) await this.warning(`the recovery kit lacks ${item}`)

    const text = flags.html ? (await import('../../autopilot/restore/kit/page.js')).kitPage(kit) : kitText(kit)
    if (flags.to !== undefined) {
      const file = path.resolve(this.runtime.cwd, flags.to)
      this.unwrap(saveKit(file, text, this.environment))
      remember(file)
      return this.present(
        {file},
        {text: `${file} written. Store the recovery kit somewhere other than this machine.`, nameKey: 'file'},
      )
    }

    protectOutput()
    remember()
    this.note('print the recovery kit, then delete the file: a kit stored on this machine would be lost with it')
    return this.present(kit, {text: text.trimEnd(), verbatim: true})
  }

  async #check() {
    const deployed = await this.askDeployment(['--check'], z.object({isCurrent: z.boolean()}))
    const isCurrent = deployed?.isCurrent ?? (await isKitCurrent(await this.open(), this.environment))
    if (!isCurrent) this.endWith(EXIT_CODES['check-failed'])
    return this.present(
      {isCurrent},
      {text: isCurrent ? 'the printed recovery kit is current' : 'no current recovery kit was printed'},
    )
  }

  async #collect(destination: string | undefined): Promise<{kit: Kit; remember: (file?: string) => void}> {
    const flags = destination === undefined ? ['--yes'] : ['--yes', `--destination=${destination}`]
    const deployed = await this.askDeployment(flags, kitOutputSchema)
    if (deployed === undefined) return this.unwrap(recoveryKit(await this.open(), this.environment, destination))

    // The container's kit is still useful if this machine's config file has become invalid.
    const settings = await this.load().unwrapOr(undefined)
    const kit = settings === undefined ? deployed : await this.unwrap(withOwnersKey(deployed, settings, this.programs))
    return {kit, remember() {}}
  }
}
