import {Args} from '@oclif/core'
import type {Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {DevicePlan, DevicePreview} from '../../services/device/change.js'
import {BaseCommand} from '../base-command.js'
import {type ChangeFlags, runChange} from '../change.js'
import {dryRunFlag, waitFlags, warningsFlag} from '../flags.js'
import {changedText, plannedText} from './change-text.js'

export const deviceFlags = {...waitFlags, ...dryRunFlag, ...warningsFlag}

export const guestArg = Args.string({description: 'Name or VMID of the guest.', required: true})
export const diskArg = Args.string({
  description: 'Disk name in the guest configuration, e.g. scsi0, mp0 or unused0.',
  required: true,
})

/** Changes one disk or NIC of a guest. */
export abstract class DeviceChangeCommand<Argv = Record<string, string>, Flags = unknown> extends BaseCommand {
  // oclif stops collecting inherited statics at the first class that does not define them.
  static override baseFlags = BaseCommand.baseFlags

  protected abstract plan(args: Argv, flags: Flags): PromiseLike<Result<DevicePlan, Failure>>

  /** Undefined if no confirmation is needed. */
  protected question(_preview: DevicePreview): string | undefined {
    return undefined
  }

  override async run() {
    const {args, flags} = await this.parse()
    const plan = await this.unwrap(this.plan(args as Argv, flags as Flags))
    const {action, key} = plan.preview
    const question = this.question(plan.preview)
    return runChange(this, plan, flags as ChangeFlags, {
      progress: `${action} ${key}`,
      planned: plannedText,
      done: changedText,
      ...(question !== undefined && {question}),
    })
  }
}
