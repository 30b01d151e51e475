import type {ResultAsync} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import type {Guest} from '../../domain/guest.js'
import {AgentService} from '../../services/shell/agent.js'
import {GuestRowsCommand} from './rows-command.js'

/** Base of commands that read one reply from each VM's agent. A single VM gives an object, and several give a table. */
export abstract class VmAgentQueryCommand<Reply extends object> extends GuestRowsCommand<
  Reply,
  Pick<Guest, 'name' | 'node' | 'vmid'> & Reply
> {
  protected override readonly skipsStopped = true
  protected readonly noun = 'running VMs'

  protected abstract query(agent: AgentService, vm: Guest): ResultAsync<Reply, Failure>

  /** The text for a single VM. Default: a list of the fields. */
  protected text?(reply: Reply, vm: Guest): string

  protected async rowsOf(vm: Guest) {
    return this.query(await this.use(AgentService), vm).map((reply) => [reply])
  }

  protected override async presentGuest(vm: Guest) {
    const reply = await this.unwrap(this.query(await this.use(AgentService), vm))
    const {name, node, vmid} = vm
    return this.present({vmid, ...defined({name}), node, ...reply}, defined({text: this.text?.(reply, vm)}))
  }
}
