import {Flags} from '@oclif/core'
import {err, type Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {FILE_KINDS, type FileContent} from '../../domain/file/file.js'
import {VolumeFileService, type DeletedFile, type FilePreview} from '../../services/file/files.js'
import type {Plan} from '../../services/operation/plan.js'
import {BaseCommand} from '../base-command.js'
import {runChanges} from '../change.js'
import {ifExistsFlag, confirmFlags, dryRunFlag, waitFlags} from '../flags.js'
import type {FlagValues} from '../list-command.js'
import {placeFlags} from './flags.js'
import {fileArg} from './show-command.js'

const deleteFlags = {
  ...placeFlags,
  force: Flags.boolean({description: 'Delete the file even if a VM uses it.'}),
  ...ifExistsFlag,
  ...confirmFlags,
  ...dryRunFlag,
  ...waitFlags,
}

/** Deletes files from storages, unless a VM uses one in a drive. */
export abstract class FileDeleteCommand extends BaseCommand {
  static override description =
    "The command refuses to delete a file that is attached to a VM, or will be at the VM's next start. It also refuses if it cannot read a VM's configuration. Use --force to delete the file anyway."
  static override strict = false
  static override args = {file: fileArg}
  static override flags = deleteFlags

  protected override readonly filteredList = 'storages'
  protected abstract readonly content: FileContent

  override async run() {
    const {argv, flags} = await this.parse(FileDeleteCommand)
    const targets = [...new Set(argv as string[])]
    const several = targets.length > 1
    const {noun, plural} = FILE_KINDS[this.content]
    const service = await this.use(VolumeFileService)
    return runChanges(
      this,
      {
        targets: await this.withoutAbsent(targets, (name) => this.plan(service, name, flags)),
        several,
        nameOf: String,
        plan: (name) => this.plan(service, name, flags),
      },
      flags,
      {
        planned: ({volume}) => `would delete ${volume}`,
        done: ({upid, volume}) => upid ?? `deleted ${volume}`,
        progress: `delete ${several ? plural : targets[0]}`,
        question: several ? `Delete these ${targets.length} ${plural}?` : `Delete this ${noun}?`,
      },
    )
  }

  private async plan(
    service: VolumeFileService,
    name: string,
    flags: FlagValues<typeof deleteFlags>,
  ): Promise<Result<Plan<FilePreview, DeletedFile>, Failure>> {
    const planned = await service.planDeletion(this.content, name, flags)
    return planned.isOk() ? planned : err(await this.explain(planned.error, name))
  }

  /** Adds details to the failure for a missing file. */
  protected explain(failed: Failure, _name: string): Failure | Promise<Failure> {
    return failed
  }
}
