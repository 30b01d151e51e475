import {NodeRoutes} from '../../../../cli/node/node-routes.js'
import type {LocalSource} from '../../../../cli/process/local-file.js'
import {pushToContainer, runOnContainerPath, type ContainerConnection} from '../../../../cli/shell/container-files.js'
import {GuestFilePushCommand, type CopiedFile} from '../../../../cli/shell/file-commands.js'
import {Ssh} from '../../../../cli/shell/ssh.js'
import type {Guest} from '../../../../domain/guest.js'

export default class LxcFilePush extends GuestFilePushCommand {
  static override summary = 'Copy a file to a container (requires SSH to the node).'
  static override description = `The file is copied over SSH through the container's node. See "lxc exec --help" for the SSH settings. If the destination file exists, it keeps its owner and permissions. If the local file is executable, the copy is made executable too.`
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns unbound.conf /etc/unbound/unbound.conf',
    'tar c site | <%= config.bin %> <%= command.id %> proxy - /srv/site.tar',
  ]

  protected async push(container: Guest, path: string, source: LocalSource): Promise<CopiedFile> {
    return {bytes: await this.unwrap(pushToContainer(await this.reach(container), path, source.bytes)), via: 'ssh'}
  }

  protected async runOnPath(container: Guest, program: readonly string[], path: string): Promise<void> {
    await this.unwrap(runOnContainerPath(await this.reach(container), program, path))
  }

  private async reach(container: Guest): Promise<ContainerConnection> {
    const {runtime, signal} = this
    const {ssh} = await this.settings()
    const target = await this.unwrap(new NodeRoutes(runtime, await this.pve(), ssh).target(container.node))
    return {ssh: new Ssh(runtime, await this.pve()), container, target, signal, batch: this.globals['no-input']}
  }
}
