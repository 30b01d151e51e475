import type {Certificate} from '../../domain/access/certificate.js'
import {credentialFolder} from '../core/secret-paths.js'
import {pushServices} from '../monitoring/checks/push.js'
import {CredentialFiles} from '../server/dashboard/access/credentials.js'
import {AutopilotCommand} from './command.js'
import type {ServeFlags} from './serve.js'

/** Base class for commands that use the dashboard's tokens or TLS certificate. */
export abstract class CredentialCommand extends AutopilotCommand {
  protected async credentials(): Promise<CredentialFiles> {
    const {uid, unique} = this.environment
    return new CredentialFiles(credentialFolder(await this.stateFolder()), {
      uid,
      unique,
      pushServices: pushServices(await this.fileSettings()),
      now: () => this.runtime.now(),
      onUnsaved: (problem) => void this.warning(problem),
    })
  }

  /** Returns the dashboard's TLS certificate, and creates a self-signed one if necessary. */
  protected async certificate(flags: ServeFlags): Promise<Certificate> {
    const {certificateFor} = await import('./certificate.js')
    const [folder, now] = [credentialFolder(await this.stateFolder()), this.runtime.now()]
    const onUnsaved = (problem: string): void => void this.warning(problem)
    return this.unwrap(certificateFor(flags, {...this.environment, folder, now, onUnsaved}))
  }
}
