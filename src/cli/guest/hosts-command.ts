import {Flags, type Interfaces} from '@oclif/core'
import {ok} from 'neverthrow'
import {loadConfiguration} from '../../config/load-configuration.js'
import {EXIT_CODES, fail} from '../../domain/failure.js'
import {isUserName} from '../../domain/guest/hosts.js'
import {HostService, type HostList} from '../../services/guest/hosts.js'
import {BaseCommand} from '../base-command.js'
import {durationFlag, parsedBy, selectorFlag} from '../flags.js'
import {addressFilterFlags, requestFrom} from './addresses.js'

const TIMEOUT_MS = 15_000

const userFlag = Flags.custom<string>({
  helpValue: 'NAME',
  parse: parsedBy((text) =>
    text === '' || isUserName(text)
      ? ok(text)
      : fail('usage', `invalid user "${text}"`, {hint: 'use a name, e.g. root'}),
  ),
})

const suffixFlag = Flags.custom<string>({
  helpValue: 'TEXT',
  parse: parsedBy((text) =>
    /^(?:[.-][a-z\d]+)*$/.test(text)
      ? ok(text)
      : fail('usage', `invalid suffix "${text}"`, {hint: 'use a dot and lower-case letters or digits, e.g. .lab'}),
  ),
})

/** @param suffix the default of `--suffix` */
export const hostFlags = (suffix: string) => ({
  ...selectorFlag,
  ...addressFilterFlags,
  user: userFlag({
    char: 'u',
    description:
      "User for all hosts, or '' to set none. Default: the cloud-init user of a VM or the default user of its image, and root for a container.",
  }),
  suffix: suffixFlag({description: 'Text to append to every host name.', ...(suffix !== '' && {default: suffix})}),
  timeout: durationFlag({description: 'Maximum time to wait for each guest agent. Default: 15s.'}),
})

type HostFlags = Interfaces.InferredFlags<ReturnType<typeof hostFlags>>

/** `inventory` and `ssh-config`, which print the same hosts in different formats. */
export abstract class HostsCommand extends BaseCommand {
  /** Prints the warnings, and sets the exit code 9 if hosts may be missing. */
  protected async findHosts(flags: HostFlags, host?: string): Promise<HostList> {
    const service = await this.use(HostService)
    const {images} = await this.unwrap(loadConfiguration(this.environment))
    const list = await this.unwrap(
      service.list({
        selectors: flags.selector ?? [],
        host,
        filter: requestFrom(flags),
        suffix: flags.suffix ?? '',
        user: flags.user,
        images,
        timeoutMs: flags.timeout ?? TIMEOUT_MS,
        signal: this.signal,
      }),
    )
    for (const warning of list.warnings) await this.warning(warning)
    if (list.hosts.length === 0 && host === undefined) this.note('no hosts found')
    if (!list.complete) this.endWith(EXIT_CODES.partial)
    return list
  }
}
