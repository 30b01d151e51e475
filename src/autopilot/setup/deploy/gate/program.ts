import type {NodeOperation} from '../../../../domain/shell/node-commands.js'
import {MARK} from '../../../core/programs/banner.js'
import {GATE_REFUSAL} from '../../../core/programs/gate-messages.js'
import {LIMITED} from '../../../core/programs/program.js'
import gate from './gate.pl'

/**
 * A command pattern that the autopilot's SSH key may run on a node. Each regular expression must match an entire
 * argument or line.
 */
export interface GateRule extends Pick<NodeOperation, 'overrides' | 'required'> {
  /** Why the rule exists, for administrators who read the policy file on a node. */
  readonly purpose: string
  readonly words: readonly ({readonly pattern: string} | string)[]
  /**
   * The extra arguments that may follow the fixed part of an allowed SSH command. Either `any`, or a list of options,
   * each with a pattern for its value. By default, none are allowed.
   */
  readonly rest?: 'any' | readonly (readonly [option: string, value: string])[]
  /**
   * Restricts the SSH command to certain guests. `word` is the index of the argument that holds the VMID. `lines` are
   * patterns that the guest's config must match, such as `unprivileged: 1`.
   */
  readonly guest?: {readonly word: number; readonly lines: readonly string[]}
}

const REFUSAL =
  'the SSH key of the autopilot is not allowed to run this command. If the config file or the guest has changed, run: homelab autopilot deploy. ' +
  'To restore as root or from a backup copy, set deploy.restore_as_root or add --local'

/**
 * Returns the Perl script that limits the autopilot's SSH key to the commands that `rules` allow. Every Proxmox VE
 * node has Perl. The script accepts only the quoting that `shellWord` produces. It keeps its comments, because
 * administrators read it on their nodes.
 * @param configs the folder that holds the guest configs
 */
export function gateProgram(rules: readonly GateRule[], configs = '/etc/pve'): string {
  const policy = {
    refusal: GATE_REFUSAL.prefix + REFUSAL,
    refusalExitCode: GATE_REFUSAL.exitCode,
    mark: MARK,
    timeLimit: LIMITED,
    configs,
    rules,
  }
  return `${gate}${JSON.stringify(policy, undefined, 2)}\n`
}
