import {Args} from '@oclif/core'
import {defined} from '../../domain/defined.js'
import {guestLabel} from '../../domain/guest.js'
import {guestCommand} from '../../domain/guest/native-command.js'
import {ConfigService, nameKey} from '../../services/guest-config/config.js'
import {GuestService} from '../../services/lookup/guests.js'
import {BaseCommand} from '../base-command.js'
import {runChange} from '../change.js'
import {dryRunFlag, duplicateFlag, nativeFlag, waitFlags} from '../flags.js'

/** Renames a guest. Its VMID, disks and IP addresses stay the same. */
export abstract class GuestRenameCommand extends BaseCommand {
  static override args = {
    guest: Args.string({description: 'Name or VMID of the guest to rename.', required: true}),
    name: Args.string({description: 'New name of the guest.', required: true}),
  }

  static override flags = {...duplicateFlag, ...waitFlags, ...dryRunFlag, ...nativeFlag}

  async run() {
    const {args, flags} = await this.parse(GuestRenameCommand)
    const {name} = args
    const configs = await this.use(ConfigService)
    const set = {[nameKey(this.guestType)]: name}
    const request = await this.unwrap(configs.check(this.guestType, {set, allowDuplicate: flags['allow-duplicate']}))
    const guest = await this.unwrap((await this.use(GuestService)).find(this.guestType, args.guest))
    const {node, type, vmid} = guest
    const facts = {name, ...defined({previousName: guest.name})}
    const plan = await this.unwrap(configs.plan(guest, request))
    const commands = [{node, command: guestCommand(type, 'set', [vmid], set)}]
    const rename = {
      ...plan,
      preview: {vmid, ...facts},
      commands,
      apply: (options: Parameters<typeof plan.apply>[0]) => plan.apply(options).map((done) => ({...done, ...facts})),
    }
    const same = `${guestLabel(guest)} already has this name`
    return runChange(this, rename, flags, {
      planned: () => (plan.changes ? `would rename ${guestLabel(guest)} to ${name}` : same),
      done: ({changed, pendingRestart = []}) =>
        changed
          ? `${guestLabel(guest)} renamed to ${name}${pendingRestart.length > 0 ? '; it takes effect after a restart' : ''}`
          : same,
    })
  }
}
