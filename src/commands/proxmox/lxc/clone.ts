import {GuestCloneCommand} from '../../../cli/create/clone-command.js'

export default class LxcClone extends GuestCloneCommand {
  static override summary = 'Clone a container or template.'
  static override description =
    'To clone a running container, take a snapshot and pass it with --snapshot. Cloning locks the source container, so a second clone waits until the first has finished.'

  static override examples = [
    '<%= config.bin %> <%= command.id %> playground playground-2',
    '<%= config.bin %> <%= command.id %> dns dns-test --snapshot before-upgrade',
    '<%= config.bin %> <%= command.id %> debian-base web-1 --linked',
    '<%= config.bin %> <%= command.id %> proxy proxy-2 --node pve1 --storage nas',
  ]
}
