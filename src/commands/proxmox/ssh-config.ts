import {Flags} from '@oclif/core'
import {hostFlags, HostsCommand} from '../../cli/guest/hosts-command.js'
import {KnownHosts} from '../../cli/guest/known-hosts.js'
import {SshConfigFile} from '../../cli/guest/ssh-config-file.js'
import {jumpFlag, jumpHostOf} from '../../cli/shell/jump.js'
import {Ssh} from '../../cli/shell/ssh.js'
import {hostKeyOptions} from '../../domain/guest-config/host-keys.js'
import {sshConfig} from '../../domain/guest/host-files.js'
import type {InventoryHost} from '../../domain/guest/hosts.js'
import {jumpOptions} from '../../domain/shell/ssh-command.js'
import {counted} from '../../domain/text/lines.js'
import {HostKeyService} from '../../services/guest/host-keys.js'
import {NodeLimit} from '../../services/operation/node-limit.js'

export default class SshConfig extends HostsCommand {
  static override summary = 'Print an OpenSSH configuration for the VMs and containers.'
  static override description = [
    'Each guest gets a Host block, so that "ssh web.pve" connects to the guest web. The suffix prevents a guest named github.com from receiving your connections to the real host.',
    'The blocks use the same host keys as "vm ssh". If the key of a guest is unknown, ssh asks for confirmation as usual.',
    'Templates are left out. A guest without a usable address is left out with a warning. If a node or guest cannot be read, the exit code is 9.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> --to ~/.ssh/homelab.conf',
    '<%= config.bin %> <%= command.id %> -l tag=production --user admin --suffix .lab',
  ]
  static override flags = {
    ...hostFlags('.pve'),
    ...jumpFlag,
    to: Flags.string({
      description:
        'Write the configuration to this file. Replaces only a file that this flag wrote, and only if every node and guest can be read.',
      helpValue: 'FILE',
    }),
  }

  async run() {
    const {flags} = await this.parse(SshConfig)
    const file = flags.to === undefined ? undefined : this.unwrap(SshConfigFile.at(flags.to, this.environment))
    const found = await this.findHosts(flags)
    const jump = this.unwrap(await jumpHostOf(this, flags.jump))
    const service = new HostKeyService(await this.pve(), (await this.settings()).ssh)
    const list = jump === undefined ? found : {...found, hosts: await this.jumpTargets(service, found.hosts)}
    // The block of such a guest would apply to its own ProxyCommand, which would start ssh without end.
    const namesake = list.hosts.find(({name}) => name.toLowerCase() === jump?.host.toLowerCase())
    if (namesake !== undefined) {
      this.fail('conflict', `guest ${namesake.vmid} would get the name of the jump host, ${namesake.name}`, {
        hint: 'Choose another --suffix',
      })
    }

    const keyOptions = await this.keyOptions(service, list.hosts, flags.timeout)
    const text = sshConfig(list.hosts, keyOptions, jump && jumpOptions(jump))
    if (file === undefined) return this.present(list, {text, rows: list.hosts, verbatim: true})

    this.unwrap(file.write(text, list.complete))
    return this.present(list, {text: `wrote ${counted(list.hosts.length, 'host')} to ${file.path}`, rows: list.hosts})
  }

  private async jumpTargets(service: HostKeyService, hosts: readonly InventoryHost[]): Promise<InventoryHost[]> {
    const targets: InventoryHost[] = []
    for (const host of hosts) {
      const checked = await service.checkJumpTarget(host.name, host.address)
      if (checked.isOk()) targets.push(host)
      else await this.warning(`${checked.error.message}, so it is left out`)
    }

    return targets
  }

  /** Refreshes the stored host keys, and returns the options that use them, by VMID. */
  private async keyOptions(
    service: HostKeyService,
    hosts: readonly InventoryHost[],
    timeoutMs?: number,
  ): Promise<Map<number, Record<string, string>>> {
    const knownHosts = new KnownHosts(this.environment, (await this.settings()).endpoints)
    const ssh = new Ssh(this.runtime, await this.pve())
    const options = new Map<number, Record<string, string>>()
    const refresh = async ({address, addressSource, name, node, type, vmid}: InventoryHost): Promise<void> => {
      if (node === undefined) return

      const keys = await service.read({node, type, vmid}, {address, source: addressSource}, timeoutMs)
      if (this.signal.aborted) this.fail('interrupted', 'interrupted')
      if (keys.isErr()) return this.warning(`${name}: ${keys.error.message}`)
      if ('doubt' in keys.value) return this.warning(`${name}: ${keys.value.doubt}`)

      const known = knownHosts.update(keys.value)
      if (known.isErr()) {
        await this.warning(`${name}: ${known.error.message}`)
      } else if (known.value?.hasKey === true) {
        options.set(vmid, hostKeyOptions(known.value, await ssh.effectiveSettings({host: name})))
      }
    }

    const limit = new NodeLimit()
    await Promise.all(hosts.map((host) => limit.run(host.node ?? '', () => refresh(host))))
    return options
  }
}
