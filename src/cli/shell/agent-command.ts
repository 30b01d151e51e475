import {Args} from '@oclif/core'
import type {Guest} from '../../domain/guest.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {GuestService} from '../../services/lookup/guests.js'
import {AgentService} from '../../services/shell/agent.js'
import {BaseCommand} from '../base-command.js'

/** Base of commands that use the guest agent of a VM. */
export abstract class VmAgentCommand extends BaseCommand {
  static override args = {name: Args.string({description: 'Name or VMID of the guest.', required: true})}

  /** Parses the command line, and finds the VM that it names. */
  protected async target(): Promise<{agent: AgentService; vm: Guest}> {
    const {args} = await this.parse()
    const guests = await this.use(GuestService)
    const agent = await this.use(AgentService)
    return {agent, vm: await this.unwrap(guests.find('qemu', String(args.name)))}
  }

  protected about({vmid, name, node}: Guest): {readonly vmid: number; readonly name?: string; readonly node: string} {
    return {vmid, ...(name !== undefined && {name}), node}
  }
}

/** `fsfreeze freeze` and `thaw`. */
export abstract class VmFreezeCommand extends VmAgentCommand {
  static override args = VmAgentCommand.args

  protected abstract readonly frozen: boolean

  override async run() {
    const {agent, vm} = await this.target()
    const {frozen} = this
    const done = await this.unwrap(agent.freeze(vm, frozen))
    const state = frozen ? 'frozen' : 'thawed'
    const name = vm.name ?? vm.vmid
    if (frozen) this.note(prose`to let the guest write again: ${homelab`proxmox vm agent fsfreeze thaw ${name}`}`)
    return this.present(
      {...this.about(vm), frozen, ...done},
      {text: `the file systems of ${name} are ${state}${done.changed ? '' : ' already'}`},
    )
  }
}
