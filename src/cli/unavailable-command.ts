import {Args} from '@oclif/core'
import type {Prose} from '../domain/text/advice.js'
import {BaseCommand} from './base-command.js'

/** Explains that a command only exists for the other type of guest. */
export abstract class UnavailableCommand extends BaseCommand {
  static override hidden = true
  static override strict = false
  static override args = {name: Args.string({description: 'Names or VMIDs of the guests.', required: false})}

  protected abstract readonly why: string
  protected abstract readonly instead: Prose

  override async run(): Promise<never> {
    await this.parse()
    return this.fail('not-supported', this.why, {hint: this.instead})
  }
}
