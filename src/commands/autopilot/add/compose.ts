import path from 'node:path'
import {Args, Flags} from '@oclif/core'
import {databaseLines} from '../../../autopilot/cli/output/databases.js'
import {hostOf} from '../../../autopilot/core/programs/remote-host.js'
import {discoverApplications} from '../../../autopilot/platforms/docker/discovery.js'
import {refusePodman} from '../../../autopilot/platforms/docker/podman.js'
import {confined} from '../../../autopilot/platforms/files/confinement/confinement.js'
import type {Addition} from '../../../autopilot/setup/add/command.js'
import {
  AddServiceCommand,
  serviceFlags,
  serviceName,
  type NewService,
  type ServiceFlags,
} from '../../../autopilot/setup/add/service-command.js'
import {proposeDatabases} from '../../../autopilot/setup/init/databases.js'
import {textFlag} from '../../../cli/flags.js'
import type {Choice, Question} from '../../../cli/terminal/questions.js'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'

export default class AutopilotAddCompose extends AddServiceCommand {
  static override summary = 'Add a Docker Compose project to the backups.'
  static override description = [
    'Checks that Docker finds the project, lists its databases, and adds a service for it to the config file. The autopilot then backs up the project folder, its volumes and its bind mounts, and monitors its containers.',
    'To add all projects of a host at once, use `homelab autopilot init --host HOST`.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> /srv/paperless',
    '<%= config.bin %> <%= command.id %> /srv/immich --host ops@docker1',
  ]
  static override args = {path: Args.string({description: 'Project folder or Compose file.', required: true})}
  static override flags = {
    project: textFlag('Project name, if several projects were started from the folder with -p.', 'NAME'),
    updates: Flags.boolean({description: 'Also turn on updates for the images of the project.'}),
    ...serviceFlags,
  }

  protected override pathQuestion(host: string | undefined): Question {
    return {key: 'path', ask: 'Folder of the Compose project:', choices: () => this.newProjects(host)}
  }

  protected override newService(typed: string, flags: ServiceFlags & {project?: string | undefined}): NewService {
    const {project} = flags
    const compose = this.folderOf(typed, flags)
    return {
      noun: 'Compose project',
      type: 'docker',
      folder: compose,
      name: flags.name ?? project ?? serviceName(projectFolder(compose)),
      settings: {compose, ...defined({project})},
      isSame: (other) =>
        projectFolder(other.compose ?? '') === projectFolder(compose) &&
        (other.project === project || project === undefined),
    }
  }

  async run() {
    const {args, flags: typed} = await this.parse(AutopilotAddCompose)
    const service = this.newService(args.path, typed)
    await this.prepareConfig(typed)
    const flags = await this.withLogin(typed)
    const needsPause = !flags['skip-test'] && (await this.needsPause(this.serviceAddition(service, flags)))
    const settings = {
      ...service.settings,
      ...(needsPause && {consistency: 'pause'}),
      ...(flags.updates && {update: {strategy: 'compose'}}),
    }
    return this.addService({...service, settings}, flags)
  }

  /** Lists the databases of the project. Returns true if one has no dump, so that it must be paused during backups. */
  private async needsPause(addition: Addition): Promise<boolean> {
    const autopilot = await this.openWith(await this.settingsWith(addition), 'read')
    const service = autopilot.settings.services.find(({name}) => name === addition.name)!
    const {programs} = confined(autopilot, service)
    await this.unwrap(refusePodman(service.host, programs))

    this.progress.start(`find the databases of ${service.name}`)
    const proposal = await proposeDatabases(service, programs)
    this.progress.stop()
    // If the project itself is missing, the test reports that next.
    if (proposal.isErr()) return false

    for (const line of databaseLines(service.name, proposal.value.plans)) this.note(line)
    return proposal.value.isPaused
  }

  /** Returns the projects of a host that are not in the config file yet. If there are none, the path is typed. */
  private async newProjects(host: string | undefined): Promise<Choice[]> {
    const autopilot = this.hasConfig() ? await this.open() : undefined
    const programs = autopilot?.programs ?? this.programs
    const found = await discoverApplications(host === undefined ? undefined : hostOf(host), programs).unwrapOr([])
    const folders = compact(found.map(({settings}) => 'compose' in settings && settings.compose))
    return [...new Set(folders)]
      .filter((folder) => !autopilot?.settings.services.some(({compose}) => compose === folder))
      .map((folder) => ({value: folder, text: folder}))
  }
}

function projectFolder(compose: string): string {
  return /\.ya?ml$/.test(compose) ? path.dirname(compose) : compose
}
