import {NodeRoutes} from '../../../../cli/node/node-routes.js'
import type {LocalSink} from '../../../../cli/process/local-file.js'
import {pullFromContainer} from '../../../../cli/shell/container-files.js'
import {GuestFilePullCommand, type CopiedFile} from '../../../../cli/shell/file-commands.js'
import {Ssh} from '../../../../cli/shell/ssh.js'
import type {Guest} from '../../../../domain/guest.js'

export default class LxcFilePull extends GuestFilePullCommand {
  static override summary = 'Copy a file from a container (requires SSH to the node).'
  static override description = `The file is copied over SSH through the container's node. See "lxc exec --help" for the SSH settings. An interrupted copy leaves no partial local file.`
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns /var/log/syslog .',
    '<%= config.bin %> <%= command.id %> dns /etc/hosts -',
  ]

  protected async pull(container: Guest, path: string, sink: LocalSink): Promise<CopiedFile> {
    const {runtime, signal} = this
    const {ssh} = await this.settings()
    const target = await this.unwrap(new NodeRoutes(runtime, await this.pve(), ssh).target(container.node))
    const place = {ssh: new Ssh(runtime, await this.pve()), container, target, signal, batch: this.globals['no-input']}
    return {bytes: await this.unwrap(pullFromContainer(place, path, sink)), via: 'ssh'}
  }
}
