import {AutopilotCommand} from '../../autopilot/cli/command.js'
import {existingText} from '../../autopilot/config/load.js'
import {checkLinux} from '../../autopilot/core/programs/system.js'
import type {InitContext} from '../../autopilot/setup/init/context.js'
import {fileToWrite} from '../../autopilot/setup/init/file.js'
import {finishSetup} from '../../autopilot/setup/init/finish.js'
import {answerFlags, handlesFilesHere, initFlags} from '../../autopilot/setup/init/flags.js'
import {writeNewFile} from '../../autopilot/setup/init/new-file.js'
import {refreshFile} from '../../autopilot/setup/init/refresh.js'
import {findOnHosts} from '../../autopilot/setup/init/services.js'
import type {Wizard} from '../../autopilot/setup/init/wizard.js'
import type {Typed} from '../../cli/ask-missing.js'
import type {Question} from '../../cli/terminal/questions.js'
import {homelab, prose} from '../../domain/text/advice.js'

export default class AutopilotInit extends AutopilotCommand {
  static override summary = 'Create or update the autopilot config file.'
  static override description = [
    'In a terminal, a setup wizard asks about guests, Docker applications, folders, alerts, updates, copies and encryption. It checks each destination, and shows a summary before it saves. It then makes a first backup, starts the autopilot as a service, and offers the recovery kit. Without a terminal, those steps need --start. The exit code is 9 if one of them fails.',
    'By default, the autopilot backs up every VM and container except templates, including guests that you create later. Without Proxmox VE, the wizard asks about Docker applications and folders; in a script, use --root with --folder or --host.',
    'Guests in a Proxmox backup job get no second backup: the autopilot watches and tests the ones that the job makes. Guests that a job excludes are only monitored.',
    'Backups of files go to a restic repository, which stores only changes. If restic is missing, the wizard offers to install it. Without it, the autopilot writes one full archive per backup.',
    'If a config file is already in use, also in /etc/homelab-autopilot or in an approved project, the command adds newly found services to it and comments out deleted guests. Your own settings and comments are kept. To start over, for example with a different cluster, use --replace. If the cluster has no storage for proxmox_backup_server or direct_storage in the config file, the command offers to add one. With --yes or without a terminal, it only prints the command that does so.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    {
      description: 'Create the config file without prompts',
      command: '<%= config.bin %> <%= command.id %> --yes --fallback-storage nas --notify phone',
    },
    {
      description: 'Back up a folder without Proxmox VE, and start the autopilot',
      command: '<%= config.bin %> <%= command.id %> --yes --folder /srv/photos --root /mnt/backups --start',
    },
    {
      description: 'Prepare a deployment that backs up the applications of a host, without the films',
      command:
        '<%= config.bin %> <%= command.id %> --yes --host root@docker1 --mount nas:500GiB --exclude-mount /mnt/films',
    },
    '<%= config.bin %> <%= command.id %> --host root@docker1 --host localhost',
    '<%= config.bin %> <%= command.id %> --host esxi:esx1.lan --root /mnt/backups',
    '<%= config.bin %> <%= command.id %> --file ./homelab-autopilot.yaml',
  ]
  static override flags = initFlags

  protected override readonly needsCurrentFile = true
  #wizard: Wizard | undefined

  async run() {
    const {flags} = await this.parse(AutopilotInit)
    const file = this.unwrap(fileToWrite(this.environment, this.file, flags.replace))
    const before = flags.replace ? undefined : existingText(file)
    const answer = Object.keys(answerFlags).find((name) => (flags[name as keyof typeof flags] ?? false) !== false)
    if (before !== undefined && answer !== undefined) {
      const hint = prose`To extend it: ${homelab`autopilot add --help`}. To start over, add --replace`
      this.fail('already-exists', `--${answer} is for a new file, but ${file} exists`, {hint})
    }

    const init = this.#context(file)
    if (flags.start || flags['first-backup']) this.unwrap(checkLinux(this.runtime.platform))
    if (handlesFilesHere(flags, init.isDeployed)) {
      if (flags.mount !== undefined) {
        this.fail('usage', '--mount is for a container on the cluster, which cannot see the files of this machine', {
          hint: 'Use an SSH address for --host, and a server or storage for --copy-to',
        })
      }

      this.unwrap(await this.checkThisMachine())
    }

    const hosted = this.#wizard?.servicesOn(flags.host) ?? this.unwrap(await findOnHosts(init, flags))
    if (before === undefined) {
      const written = await writeNewFile(init, hosted, flags)
      if (written === undefined) return this.present({file, written: false}, {text: 'nothing was written'})
      return finishSetup(init, written, flags, {isNew: true})
    }

    const refreshed = await refreshFile(init, before, hosted, flags)
    return refreshed === undefined ? {} : finishSetup(init, refreshed, flags, {isNew: false})
  }

  /** Returns the questions of the setup wizard. There are none if the config file exists. */
  protected override async questions(typed: Typed): Promise<readonly Question[]> {
    const {flags} = typed
    const replace = flags['replace'] === true
    const file = this.unwrap(fileToWrite(this.environment, flags['file'] as string | undefined, replace))
    if (flags['yes'] === true || (!replace && existingText(file) !== undefined)) return []

    const {prepareWizard} = await import('../../autopilot/setup/init/wizard.js')
    this.#wizard = await prepareWizard(this.#context(file), typed)
    return this.#wizard.questions
  }

  #context(file: string): InitContext {
    return {
      command: this,
      file,
      isAsked: this.#wizard !== undefined,
      clusterFacts: this.#wizard?.clusterFacts,
      checkThisMachine: () => this.checkThisMachine(),
      handOver: (id, argv) => this.handOver(id, argv),
      isDeployed: () => this.deploymentRecord() !== undefined,
      load: (options) => this.load(options),
      openWith: (settings, folderUse) => this.openWith(settings, folderUse),
      programs: () => this.programs,
    }
  }
}
