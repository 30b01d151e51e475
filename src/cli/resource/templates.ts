import {err, ok, ResultAsync, type Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {MissingSource, TemplateBuilder} from '../../services/resource/kind.js'
import type {BaseCommand} from '../base-command.js'
import type {ChangeFlags} from '../change.js'
import {CommandError} from '../command-error.js'
import {localBuilder} from '../template/builder.js'
import {knownImages} from '../template/known-images.js'

/** Lets `diff` and `apply` use the steps with which `vm create` builds a missing template. */
export function templateBuilder(command: BaseCommand, flags: ChangeFlags): TemplateBuilder {
  const failedCreation = ({notFound, pve, request}: MissingSource) => ({
    pve,
    notFound,
    batches: [{request}],
    built: new Set<string>(),
    environment: command.environment,
  })
  return {
    agentTimeoutMs: flags.timeout,
    builder: localBuilder,
    catalog: () => knownImages(command.environment),
    check: (missing) => attempt(({checkMissingTemplate}) => checkMissingTemplate(command, failedCreation(missing))),
    build: (missing) =>
      attempt(async ({buildMissingTemplate}) => {
        await buildMissingTemplate(command, failedCreation(missing), {...flags, download: true})
        command.progress.start('apply the changes')
      }),
  }
}

/** The steps end the command on a failure, but a plan has to report it with its resource. */
function attempt(
  step: (steps: typeof import('../template/on-demand.js')) => Promise<void>,
): ResultAsync<void, Failure> {
  const run = async (): Promise<Result<void, Failure>> => {
    try {
      return ok(await step(await import('../template/on-demand.js')))
    } catch (error) {
      if (error instanceof CommandError) return err(error.failure)

      throw error
    }
  }

  return new ResultAsync(run())
}
