import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {fitsProxyCommand, isPlainHost} from '../../domain/shell/proxy-command.js'
import {
  configuredHost,
  nodeTarget,
  type JumpHost,
  type SshEndpoint,
  type SshSettings,
} from '../../domain/shell/ssh-command.js'
import {Service} from '../service.js'

/** Finds the node that the login connects to. Over a VPN, it may be the only machine that can be reached. */
export class JumpHostService extends Service {
  /** The host and port of the API endpoint in use. */
  loginAddress(): SshEndpoint {
    const {hostname, port} = new URL(this.pve.connection.endpoints.list()[0]!.url)
    return {host: hostname.replaceAll(/[[\]]/g, ''), port: Number(port || 443)}
  }

  /**
   * The login's node as a jump host: at its address in `ssh.hosts`, or else at the login's. Fails with `refused` if a
   * setting cannot be passed to ssh safely.
   * @param platform of this machine, as in `process.platform`
   */
  async find(settings: SshSettings, platform: string): Promise<Result<JumpHost, Failure>> {
    // A login without Sys.Audit on `/` cannot learn the name of its node.
    const status = settings.hosts && (await this.cluster.status().unwrapOr(undefined))
    const host = configuredHost(settings, status?.answering ?? '') ?? this.loginAddress().host
    if (!isPlainHost(host)) return unusable('the address', host)

    const isWindows = platform === 'win32'
    for (const field of ['user', 'identityFile'] as const) {
      const value = settings[field] ?? ''
      if (!fitsProxyCommand(value, isWindows)) return unusable(`ssh.${field}`, value)
    }

    return ok({...nodeTarget(settings, host), isWindows})
  }
}

function unusable(field: string, value: string): Result<never, Failure> {
  return fail('refused', `cannot use a jump host: ${field} ${JSON.stringify(value)} has special characters`, {
    hint: 'Change it in the ssh section of the context',
  })
}
