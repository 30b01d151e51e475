import path from 'node:path'
import {Args, type Interfaces} from '@oclif/core'
import {clusterContext} from '../../autopilot/cli/cluster-context.js'
import {AutopilotCommand} from '../../autopilot/cli/command.js'
import type {AutopilotOptions} from '../../autopilot/config/load.js'
import {addressesOf} from '../../autopilot/core/programs/lookup.js'
import {DEFAULT_CONTAINER, tokenOf} from '../../autopilot/platforms/proxmox/deployed.js'
import {readKit} from '../../autopilot/restore/kit/file.js'
import type {RecoveryHost} from '../../autopilot/restore/recover/read-bundle.js'
import {createLoginLink} from '../../autopilot/server/dashboard/access/login-codes.js'
import {DeployedAccess} from '../../autopilot/setup/deploy/access.js'
import {Adoption, adoptionTime, missingConfigFile} from '../../autopilot/setup/deploy/adoption.js'
import {
  backupDiskWarning,
  checkOldDisks,
  detachedDiskWarning,
  keepContainer,
} from '../../autopilot/setup/deploy/backup-disk.js'
import {planContainer} from '../../autopilot/setup/deploy/container-plan.js'
import {Deployment, type DeployParts} from '../../autopilot/setup/deploy/deployment.js'
import {deployFlags, CONTAINER_FLAGS} from '../../autopilot/setup/deploy/flags.js'
import {grantLines, sideEffects} from '../../autopilot/setup/deploy/grant-text.js'
import {aclOf, apiGrants} from '../../autopilot/setup/deploy/grants.js'
import {adoptedContainer, deployedContainer} from '../../autopilot/setup/deploy/identity.js'
import type {Rescue} from '../../autopilot/setup/deploy/lost-secrets.js'
import {withKitNeeds} from '../../autopilot/setup/deploy/needs.js'
import {buildProgram, chooseProgram, versionProblem, type ChosenProgram} from '../../autopilot/setup/deploy/program.js'
import {readNeeds} from '../../autopilot/setup/deploy/read-needs.js'
import {removeDeployment} from '../../autopilot/setup/deploy/remove.js'
import {volumeStep} from '../../autopilot/setup/deploy/secrets-move.js'
import {checkSshLogins} from '../../autopilot/setup/deploy/ssh-check.js'
import {sshGrants, sshPlan} from '../../autopilot/setup/deploy/ssh.js'
import {planTimeZone} from '../../autopilot/setup/deploy/time-zone.js'
import {ruleAccessText} from '../../autopilot/setup/update-rule.js'
import {applyOptions, confirm} from '../../cli/change.js'
import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import {EXIT_CODES} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'

type DeployFlags = Interfaces.InferredFlags<typeof AutopilotDeploy.flags>

export default class AutopilotDeploy extends AutopilotCommand {
  static override summary = 'Deploy the autopilot to a container on the cluster.'
  static override description = [
    'Creates a Debian container and starts the autopilot and its dashboard there. The container gets the homelab program, your autopilot config file and its secrets, and an API token with only the privileges that the file requires, on only the guests, storages and bridges that it uses. The secrets are on a volume that no guest backup includes. --dry-run lists each grant with its reason. Run the command again to upgrade homelab in the container, apply config changes or continue an interrupted deployment.',
    'After the deployment, autopilot commands on this machine run in the container, unless you add --local. Deploying again and --remove wait for running jobs, up to --timeout.',
    "You need SSH access to the node; see `homelab proxmox lxc exec --help`. The container's new SSH key is authorized on every host in the config file, and on all nodes if container updates, restore tests, copies or restores of guests need it. On the nodes, a forced command limits the key to the operations and guests in the config file. The deployment ends with `validate --online` in the container, and exits with 9 if any access is missing. The container cannot see folders on this machine. To back up a folder outside the container, set `host` for its service in the config file. To give the container a disk for backups, use --mount, or deploy.mount in the config file.",
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    {description: 'Preview the deployment', command: '<%= config.bin %> <%= command.id %> --dry-run'},
    {
      description: 'Add a 500 GiB disk for file backups',
      command: '<%= config.bin %> <%= command.id %> --mount nas:500GiB,mp=/mnt/backups',
    },
    {
      description: 'Remove the container, and save its state on this machine',
      command: '<%= config.bin %> <%= command.id %> --remove',
    },
  ]
  static override args = {
    name: Args.string({
      description: 'Name of the container. Default: the container of the last deployment, or autopilot.',
      ignoreStdin: true,
    }),
  }
  static override flags = deployFlags

  protected override readonly needsCurrentFile = true
  /** Set if the config comes from the adopted container. It is loaded from memory, because it is saved only later. */
  #copy: (Partial<AutopilotOptions> & {readonly file: string}) | undefined

  /** Connects to the cluster in the config file instead of the current context. */
  override settings(): ReturnType<AutopilotCommand['settings']> {
    const {environment, globals} = this
    const found = this.#copy ? clusterContext(environment, this.#copy, globals.context) : this.clusterContext()
    return found.then((context) => this.unwrap(context))
  }

  protected override load(more: Partial<AutopilotOptions> = {}): ReturnType<AutopilotCommand['load']> {
    return super.load({...this.#copy, ...more})
  }

  async run() {
    const {args, flags} = await this.parse(AutopilotDeploy)
    const record = this.deploymentRecord()
    const name = args.name ?? record?.name ?? DEFAULT_CONTAINER
    const {adopt} = flags
    const newFile = adopt === undefined || flags.remove ? undefined : missingConfigFile(this.environment, this.file)
    if (newFile !== undefined) this.#copy = {file: newFile}

    const pve = await this.pve()
    const found = await (adopt === undefined ? deployedContainer(pve, name) : adoptedContainer(pve, name, adopt))
    if (flags.remove) {
      const settings = await this.settingsWithGuests()
      return removeDeployment(this, await this.parts(flags), {name, found, record, settings, flags})
    }

    if (record !== undefined && record.name !== name) {
      await this.warning(
        `this config file is also deployed to ${record.name}; remove that deployment, or every job will run twice`,
      )
    }

    const existing = this.unwrap(found)
    if (existing === undefined || newFile === undefined) return this.deploy(name, existing, flags)
    return this.deployCopy(name, existing, newFile, flags)
  }

  /** Deploys the container's own config, and saves it as `file`. */
  private async deployCopy(name: string, container: Guest, file: string, flags: DeployFlags) {
    await this.program(flags)
    const parts = await this.parts(flags)
    await this.unwrap(checkSshLogins(parts, {node: container.node, isNew: false}, []))

    const adoption = new Adoption(parts, container, file, this.rescue(flags))
    return adoption.during(async () => {
      if (await this.unwrap(adoption.isStopped())) {
        const step = `start ${guestLabel(container)} to read its config, because this machine has no config file`
        if (flags['dry-run']) return this.present({dryRun: true, name, steps: [step]}, {text: step})

        this.note(step)
        await confirm(this, 'Start the container?', flags)
        await this.unwrap(adoption.start())
      }

      this.#copy = {...this.unwrap(await adoption.read()), file}
      this.note(this.unwrap(adoption.plan(await this.fileSettings())))
      if (!flags['dry-run']) await confirm(this, 'Is this your configuration?', flags)
      return this.deploy(name, container, flags, adoption)
    })
  }

  private async deploy(name: string, existing: Guest | undefined, flags: DeployFlags, copy?: Adoption) {
    const {config, prompt, runtime, signal, environment} = this
    const program = await this.program(flags)
    const adoptedAt = await this.adoptedAt(name, flags)
    const renews = adoptedAt !== this.deploymentRecord()?.adoptedAt
    const rescue = this.rescue(flags)
    const [pve, settings, options] = [await this.pve(), await this.settingsWithGuests(), applyOptions(this, flags)]
    const input = {prompt, runtime, signal, environment}
    const guest = Object.fromEntries(Object.entries(flags).filter(([flag]) => flag in CONTAINER_FLAGS))
    const {timezone, warning} = await this.unwrap(planTimeZone(pve, existing, settings))
    if (warning !== undefined) await this.warning(warning)

    const mount = flags.mount ?? compact([settings.deploy?.mount])
    const diskWarning = await backupDiskWarning(pve, settings, existing, mount)
    if (diskWarning !== undefined) await this.warning(diskWarning)

    const oldDisks = existing === undefined ? await this.unwrap(checkOldDisks(pve, settings, flags.mount)) : undefined
    const detached = existing && flags.adopt !== undefined ? await detachedDiskWarning(pve, existing) : undefined
    for (const text of compact([oldDisks, detached])) await this.warning(text)

    const request = {...guest, ...(mount.length > 0 && {mount}), name, template: flags.template, timezone}
    const plan = await this.unwrap(planContainer(pve, existing, request, await this.settings(), input, options))
    const needs = await this.unwrap(
      readNeeds(pve, settings, 'deployed-token', this.runtime.usesDns ? {addressesOf} : {}),
    )
    const granted = await this.unwrap(sshGrants(await this.parts(flags), settings, needs))
    const grants = apiGrants(withKitNeeds(needs, settings, plan.vmid))
    const revoked = await this.unwrap(pve.service(DeployedAccess).revocations(name, aclOf(grants)))
    const access = {grants, revoked, sideEffects: sideEffects(grants, needs.facts.release)}
    for (const service of needs.notFound) await this.warning(`${service} gets no privileges: its guest was not found`)

    for (const service of needs.unread) {
      await this.warning(
        `cannot read the guest of ${service}, so the API token gets no access to the storages and bridges needed to restore it`,
      )
    }

    const steps = [
      plan.text,
      [`API token ${tokenOf(name)}, with these privileges:`, ...grantLines(access)].join('\n'),
      `${settings.file} with the secrets that it refers to`,
    ]
    steps.push(...compact([await volumeStep(pve, existing), ruleAccessText(settings, needs)]))
    if (program.needsBuild) steps.unshift(`build ${program.file}`)
    if (timezone !== undefined) {
      steps.push(`time zone ${timezone}, as on this machine, because the config file sets none`)
    }

    steps.push(sshPlan(settings, needs, granted).join('\n'))
    if (flags['dry-run']) return this.present({dryRun: true, name, steps, ...access}, {text: steps.join('\n')})

    this.progress.start('test the SSH logins')
    const destination = {node: plan.node, isNew: existing === undefined}
    const sshWarning = await this.unwrap(checkSshLogins(await this.parts(flags), destination, granted.hosts))
    this.progress.stop()

    for (const step of steps) this.note(step)
    if (sshWarning !== undefined) await this.warning(sshWarning)

    await confirm(this, 'Install the autopilot there?', flags)
    if (program.needsBuild) {
      this.progress.start('build the homelab binary')
      await this.unwrap(buildProgram(config, runtime, signal))
    }

    this.progress.start(`deploy ${name}`)
    if (copy !== undefined) await this.unwrap(copy.save())

    await this.unwrap(plan.apply(options))
    const container =
      (await this.unwrap(deployedContainer(pve, name))) ??
      this.fail('not-found', `the container ${name} no longer exists`)
    await this.unwrap(keepContainer(pve, settings, container, flags.adopt !== undefined))
    // Reload the guest list: with `guests: all`, the new container is a service too.
    this.reloadGuests()
    const deployment = new Deployment(await this.parts(flags), await this.settingsWithGuests(), container)
    const install = {
      file: program.file,
      version: config.version,
      isAdoption: flags.adopt !== undefined,
      renews,
      rescue,
      absent: copy?.absentFiles ?? [],
      ...defined({adoptedAt, sources: program.sources}),
    }
    const {token, ...deployed} = await this.unwrap(deployment.install(install))
    this.progress.stop()
    const problems = compact([
      ...(copy?.problems ?? []),
      ...deployed.problems,
      versionProblem(deployed.version, config.version),
    ])
    for (const problem of problems) await this.warning(problem)
    if (problems.length > 0) this.endWith(EXIT_CODES.partial)
    if (deployed.fingerprint !== undefined) this.note(`certificate fingerprint (SHA-256): ${deployed.fingerprint}`)

    const {node, vmid} = container
    // Only a terminal gets a login link, because other output may be stored in logs.
    const link = runtime.stdout.isTTY ? createLoginLink(deployed.url, token, runtime.now()).loginUrl : deployed.url
    const text = `the autopilot runs in ${guestLabel(container)} on ${node}: ${link}`
    return this.present({name, vmid, node, ...deployed, problems, ...access}, {text})
  }

  private rescue(flags: DeployFlags): Rescue {
    const {environment, runtime, signal} = this
    const open: RecoveryHost['open'] = (settings) => this.openWith(settings, 'read')
    return {
      host: {environment, signal, open, contextName: async () => undefined},
      kit: flags.kit === undefined ? undefined : this.unwrap(readKit(path.resolve(runtime.cwd, flags.kit))),
      allowsMissing: flags['allow-missing'],
    }
  }

  private program({program}: DeployFlags): Promise<ChosenProgram> {
    const named = program && path.resolve(this.runtime.cwd, program)
    return this.unwrap(chooseProgram(named, this.config, this.deploymentRecord()?.program))
  }

  private async adoptedAt(name: string, {adopt}: DeployFlags): Promise<number | undefined> {
    const earlier = this.deploymentRecord()?.adoptedAt
    if (adopt === undefined) return earlier

    const marked = await deployedContainer(await this.pve(), name).unwrapOr(undefined)
    return adoptionTime(earlier, marked !== undefined, this.runtime.now())
  }

  private async parts(flags: DeployFlags): Promise<DeployParts> {
    const {environment, runtime, signal} = this
    const [pve, context, options] = [await this.pve(), await this.settings(), applyOptions(this, flags)]
    return {pve, context, environment, runtime, signal, options, tls: flags.tls}
  }
}
