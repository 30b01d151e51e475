import {Args, Flags, type Interfaces} from '@oclif/core'
import {ok, safeTry} from 'neverthrow'
import {DEFAULT_RETENTION} from '../../../autopilot/config/backup-settings.js'
import {localPath} from '../../../autopilot/core/programs/paths.js'
import {destinationsOf, isEncrypted} from '../../../autopilot/core/settings/target.js'
import {recommendCopyTest} from '../../../autopilot/restore/restore-tests/copy-advice.js'
import {AddCommand, addFlags, checkName, type Addition} from '../../../autopilot/setup/add/command.js'
import {
  checkNewAddress,
  destinationName,
  PendingPassword,
  rateText,
  REMOVABLE_MAX_AGE,
  retentionSetting,
  shouldEncrypt,
  stepAfterCopy,
} from '../../../autopilot/setup/add/copy.js'
import {checkDestination, prepareDestination} from '../../../autopilot/setup/add/destination-check.js'
import {parseDestination, type DestinationAddress} from '../../../autopilot/setup/add/destination.js'
import {copyChoices} from '../../../autopilot/setup/add/disks.js'
import {confirmExistingCopies} from '../../../autopilot/setup/add/existing-copies.js'
import {copyQuestions, refusalOf} from '../../../autopilot/setup/add/questions.js'
import {environmentFileFlag, repositoryPassword} from '../../../autopilot/setup/add/repository-password.js'
import type {Typed} from '../../../cli/ask-missing.js'
import {bandwidthFlag, confirmFlags, ageTextFlag, textFlag, textsFlag} from '../../../cli/flags.js'
import {keepFlags, retentionOf} from '../../../cli/storage/keep-flags.js'
import type {Question} from '../../../cli/terminal/questions.js'
import {formatRetention} from '../../../domain/backup/retention.js'
import {defined} from '../../../domain/defined.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import type {Secret} from '../../../domain/text/secret.js'

type CopyFlags = Interfaces.InferredFlags<typeof AutopilotAddCopy.flags>

const DOWNLOAD_COST =
  'downloads all of a remote repository about once a month, and some providers charge for that. To download less, set read_back for the destination in the config file'

export default class AutopilotAddCopy extends AddCommand {
  static override summary = 'Add a second destination for backups, such as a USB disk.'
  static override description = [
    'Checks that the destination is writable, large enough and outside the files to back up. Then prepares it, and adds it to the config file. The autopilot then copies each new backup there. The command warns if a folder is on the same disk as the backups.',
    'Copying VMs and containers to a folder or restic repository needs SSH access to the nodes, which the command also tests. To leave the guests out, select other services with --service.',
    'Copies in a remote repository are always encrypted, and so are copies of encrypted backups unless you pass --no-encrypt. The command asks for the password of an existing repository, and generates one for a new repository, unless you pass --password-file. Print the recovery kit afterwards, because you cannot restore encrypted copies without the password.',
    `The --keep flags replace the default retention policy, ${formatRetention(DEFAULT_RETENTION)}. If the policy would delete copies that are already at the destination, the command asks first.`,
    `Verification ${DOWNLOAD_COST}.`,
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> /mnt/usb --removable',
    '<%= config.bin %> <%= command.id %> sftp:me@example.org:/homelab --name offsite --keep-monthly 24 --rate 2MiB',
    '<%= config.bin %> <%= command.id %> s3:s3.example.org/bucket --environment-file s3.env',
  ]
  static override args = {
    destination: Args.string({description: 'Folder, restic repository URL or Proxmox VE storage.', required: true}),
  }
  static override flags = {
    name: textFlag('Name of the destination. Default: derived from its address.', 'NAME'),
    service: textsFlag('Copy only the backups of this service. Can be repeated. Default: all services.', 'NAME'),
    removable: Flags.boolean({description: `The disk may be unplugged. Short for --max-age ${REMOVABLE_MAX_AGE}.`}),
    'max-age': ageTextFlag({description: 'Let the destination be offline until its newest copy is this old.'}),
    place: textFlag('Physical location of the destination, such as home or office.', 'LOCATION'),
    encrypt: Flags.boolean({
      allowNo: true,
      description:
        'Encrypt the copies in a folder with a password that is not on its disk. Default: if the backups are encrypted.',
    }),
    'password-file': textFlag('Read the repository password from this file (- for stdin). Implies --encrypt.', 'FILE'),
    'environment-file': environmentFileFlag,
    rate: bandwidthFlag({description: 'Bandwidth limit (bwlimit) per second, e.g. 5MiB. Default: no limit.'}),
    ...keepFlags,
    ...addFlags,
    ...confirmFlags,
  }

  protected override async questions(typed: Typed): Promise<readonly Question[]> {
    if (typed.args['destination'] !== undefined) return []

    const autopilot = await this.open()
    const choices = await copyChoices(autopilot)
    const refusal = async (answer: string): Promise<string | undefined> => {
      const copy = parseDestination(answer, this.environment)
      if (copy.isErr()) return refusalOf(copy)

      const encrypts = shouldEncrypt(copy.value, typed.flags as CopyFlags, autopilot.settings)
      if (encrypts.isErr()) return refusalOf(encrypts)

      // The name is asked later, and a taken one must not count against the destination.
      const trial = {...(typed.flags as CopyFlags), name: 'new-destination'}
      const {addition} = await this.additionOf(copy.value, trial, undefined)
      return this.refusal(addition, typed.flags)
    }

    const questions = copyQuestions(typed, choices, refusal, this.environment)
    return isEncrypted(autopilot.settings.backup) ? questions.filter(({key}) => key !== '--encrypt') : questions
  }

  async run() {
    const {args, flags} = await this.parse(AutopilotAddCopy)
    const copy = this.unwrap(parseDestination(args.destination, this.environment))
    const request = {destination: copy, flag: '--password-file', file: flags['password-file'], flags} as const
    const password = await repositoryPassword(this, this.programs, request)
    const {addition, generated, services} = await this.additionOf(copy, flags, password)
    // A generated password opens no existing copies.
    const unlisted = generated === undefined ? await this.confirmRetention(addition, flags) : undefined
    const result = await this.add(addition, flags)
    if (unlisted !== undefined) await this.warning(unlisted)
    if (copy.key === 'repository') this.note(`verification ${DOWNLOAD_COST}`)

    const isAdded = copy.key !== 'storage' && !flags['dry-run']
    const advice = isAdded ? recommendCopyTest(await this.open(), addition.name, services) : undefined
    if (advice !== undefined) this.note(advice)

    const saved = this.savedSecrets['repository_password']
    if (saved === undefined) return result

    generated?.remove()
    this.note(
      prose`the copies need the password in ${saved}. To print it for safekeeping: ${homelab`autopilot recovery-kit`}`,
    )
    return result
  }

  private async confirmRetention(addition: Addition, flags: CopyFlags): Promise<string | undefined> {
    const autopilot = await this.openWith(await this.settingsWith(addition), 'read')
    const destination = autopilot.settings.copies.find(({name}) => name === addition.name)!
    return confirmExistingCopies(this, autopilot, destination, {
      advice: 'To keep more, add flags such as --keep-monthly 60, or --keep keep-all=1',
      isDeployed: this.container !== undefined,
      isDryRun: flags['dry-run'],
      yes: flags.yes,
    })
  }

  private async additionOf(copy: DestinationAddress, flags: CopyFlags, given: Secret | undefined) {
    const {'environment-file': variables} = flags
    const {address, key, repository = address} = copy
    const name = flags.name ?? destinationName(copy)
    const {settings} = await this.open()
    const encrypts = this.unwrap(shouldEncrypt(copy, flags, settings))
    if (key === 'root') this.refuseIfDeployed(address, 'Use a restic URL such as sftp:USER@HOST:/PATH, or a storage')
    if (key === 'root') this.unwrap(await this.checkThisMachine())

    const generated = encrypts && given === undefined ? new PendingPassword(address, this.environment) : undefined
    const backedUp = settings.services.filter(({backup}) => backup)
    const services = flags.service === undefined ? backedUp : await this.named(backedUp, flags.service)
    const retention = retentionOf(flags)
    const options = defined({
      encrypt: key === 'root' && flags.encrypt === false ? false : undefined,
      environment_file: variables && localPath(variables, this.environment),
      max_age: flags['max-age'] ?? (flags.removable ? REMOVABLE_MAX_AGE : undefined),
      place: flags.place,
      rate: flags.rate ? rateText(flags.rate) : undefined,
      retention: retention && retentionSetting(this.unwrap(retention)),
      services: flags.service && services.map((service) => service.name),
    })
    const addition: Addition = {
      noun: 'destination',
      name,
      secrets: defined({repository_password: given ?? generated?.value}),
      insertions(current, secretKeys) {
        const entry = {name, ...(encrypts ? {repository} : {[key]: address}), ...secretKeys, ...options}
        return checkNewAddress(current, copy)
          .andThen(() => checkName('destination', name, destinationsOf(current)))
          .map(() => [{keys: ['backup', 'copies'], value: [entry]}])
      },
      test: (autopilot, isDryRun, warnings) => {
        const destination = autopilot.settings.copies.find((other) => other.name === name)!
        const isDeployed = this.container !== undefined
        return safeTry(async function* () {
          warnings.push(...(yield* checkDestination(autopilot, destination, {isDeployed})))
          if (isDryRun) return ok(`${address} is reachable`)

          generated?.save()
          yield* prepareDestination(autopilot, destination)
          return ok(`${address} is ready for copies`)
        })
      },
      next: stepAfterCopy(await this.open(), name, services),
    }
    return {addition, generated, services}
  }
}
