import type {Result, ResultAsync} from 'neverthrow'
import type {BaseCommand} from '../../../cli/base-command.js'
import type {Failure} from '../../../domain/failure.js'
import type {AutopilotOptions} from '../../config/load.js'
import type {Autopilot, FolderUse} from '../../core/autopilot.js'
import type {Programs} from '../../core/programs/program.js'
import type {AutopilotSettings} from '../../core/settings/settings.js'
import type {SetupFacts} from './space.js'

/** What the steps of `autopilot init` share. The functions are those of `AutopilotCommand`. */
export interface InitContext {
  readonly command: BaseCommand
  /** The config file to create or update. */
  readonly file: string
  /** True if the setup wizard ran. The wizard shows a summary before it writes the config file. */
  readonly isAsked: boolean
  /** Set if the setup wizard has read a cluster. */
  readonly clusterFacts: SetupFacts | undefined
  checkThisMachine(): Promise<Result<void, Failure>>
  handOver(id: string, argv: string[]): Promise<void>
  isDeployed(): boolean
  load(options: Partial<AutopilotOptions>): ResultAsync<AutopilotSettings, Failure>
  openWith(settings: AutopilotSettings, folderUse: FolderUse): Promise<Autopilot>
  programs(): Programs
}
