import {GuestNicListCommand} from '../../../../cli/device/nic-commands.js'

export default class LxcNicList extends GuestNicListCommand {
  static override summary = 'List the network interfaces of containers.'
  static override description = 'The PENDING column shows changes that take effect at the next restart.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns',
    '<%= config.bin %> <%= command.id %> dns --columns key,ip,gateway',
    '<%= config.bin %> <%= command.id %> --all --columns guest,mac,bridge',
  ]
}
