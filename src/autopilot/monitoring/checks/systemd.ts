import {described} from '../../../domain/described.js'
import {FAILED_UNITS} from '../../../domain/shell/node-commands.js'
import {namedScript} from '../../../domain/shell/script-name.js'
import type {CheckKind, CheckWith, InsideCheck} from '../../core/drivers/check.js'
import {sshHost, text} from '../../core/settings/fields.js'
import {command, commandRunner} from './command.js'

const settings = {unit: described(text, 'Name of the systemd unit.'), host: sshHost}

export const systemd: CheckKind = {
  ...commandRunner,
  type: 'systemd',
  description: 'The health check passes if a systemd unit is active.',
  settings,
  read: ({host, unit}: CheckWith<typeof settings>, service) => ({
    ...unitCheck(unit),
    ...service.hostOf(host),
  }),
}

/** Returns a health check that passes while a systemd unit is active. */
export function unitCheck(unit: string) {
  return {type: command.type, command: ['systemctl', 'is-active', '--', unit], outputs: ['active']}
}

/** The text that the systemd health check prints in a guest without systemd, such as Alpine or OpenWrt. */
export const NO_SYSTEMD = 'no systemd'

/** Returns a check that waits until systemd has started a restored guest, and prints the failed units. */
export function systemCheck(): InsideCheck {
  const script = `command -v systemctl >/dev/null || { echo '${NO_SYSTEMD}'; exit; }
systemctl is-system-running --wait >/dev/null 2>&1
${FAILED_UNITS}`
  return {name: 'systemd', script: namedScript('check-systemd', script)}
}
