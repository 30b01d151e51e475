import {maintenanceCommand} from '../../domain/node/node.js'
import {rootLine, sshLabel} from '../../domain/shell/ssh-command.js'
import {prose, runOn} from '../../domain/text/advice.js'
import {checkMaintenance} from '../../services/node/maintenance.js'
import {makePlan, type TaskResult} from '../../services/operation/plan.js'
import {BaseCommand} from '../base-command.js'
import {type ChangeFlags, runChange} from '../change.js'
import {dryRunFlag} from '../flags.js'
import {Ssh} from '../shell/ssh.js'
import {nodeArgument, nodeOf} from './argument.js'
import {NodeRoutes} from './node-routes.js'
import {runAsRoot} from './root-shell.js'

interface MaintenanceChange extends TaskResult {
  readonly node: string
  readonly maintenance: boolean
  readonly command: string
}

/** Changes the HA maintenance mode of a node over SSH, because the API does not offer it. */
export abstract class NodeMaintenanceCommand extends BaseCommand {
  static override args = nodeArgument
  static override flags = dryRunFlag

  protected abstract readonly on: boolean

  override async run() {
    const {args, flags} = await this.parse()
    const node = this.unwrap(await nodeOf(args, await this.pve()))
    const {ssh} = await this.settings()
    const shell = new Ssh(this.runtime, await this.pve())
    await this.unwrap(checkMaintenance(await this.pve(), node))
    const target = await this.unwrap(new NodeRoutes(this.runtime, await this.pve(), ssh).target(node))
    const words = maintenanceCommand(node, this.on)
    const command = rootLine(target, words)
    const where = `over SSH to ${sshLabel(target)}: ${command}`
    const change: MaintenanceChange = {node, maintenance: this.on, command}
    const send = () =>
      runAsRoot(shell, target, words, {batch: this.globals['no-input'], signal: this.signal})
        .map(() => change)
        .mapErr((failed) => ({
          ...failed,
          message: `cannot change the maintenance mode of ${node}: ${failed.message}`,
          hint: prose`To do it on ${node}: ${runOn('node', node)`${words}`}`,
          details: {node, ...failed.details},
        }))
    return runChange(this, makePlan({preview: change, apply: send}), flags as ChangeFlags, {
      planned: () => `would run on ${node}, ${where}`,
      progress: where,
      done: () =>
        this.on
          ? `${node} is in maintenance mode; HA moves its guests to other nodes`
          : `${node} has left maintenance mode; HA moves its guests back`,
    })
  }
}
