import {VmAgentCommand} from '../../../../cli/shell/agent-command.js'

export default class VmAgentShutdown extends VmAgentCommand {
  static override summary = 'Shut down a VM through its guest agent, without waiting.'
  static override description =
    'The command returns as soon as the shutdown is requested. To wait until the VM has stopped, use "vm shutdown", which also uses the guest agent if it is enabled.'
  static override examples = ['<%= config.bin %> <%= command.id %> web']

  override async run() {
    const {agent, vm} = await this.target()
    await this.unwrap(agent.shutdown(vm))
    return this.present({...this.about(vm), requested: true}, {text: `${vm.name ?? vm.vmid} was asked to shut down`})
  }
}
