import {createOf} from '../../../../cli/entry/commands.js'
import {NOTIFICATION_TARGET} from '../../../../domain/entry/cluster.js'
import {homelab, prose} from '../../../../domain/text/advice.js'

export default class NotificationTargetCreate extends createOf(NOTIFICATION_TARGET) {
  override async run() {
    const target = await this.target()
    const result = await this.change(await this.plan(target), target)
    if (target.flags['dry-run'] === true) return result

    await this.printNow(result)
    // `matcher set --target` would replace the targets of an existing matcher. A matcher cannot have its target's name.
    const matcher = `${target.id}-all`
    const create = homelab`proxmox notification matcher create ${matcher} --target ${target.id}`
    this.note(prose`${target.id} receives nothing until a matcher uses it. To send it all notifications: ${create}`)
    return result
  }
}
