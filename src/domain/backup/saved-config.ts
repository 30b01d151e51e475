import {readDisk} from '../device/disks.js'
import {isDiskKey, isSecretKey} from '../guest-config/keys.js'
import type {GuestType} from '../guest.js'
import {MASK, maskOption, maskVariableLines} from '../text/mask.js'

/** The configuration of a guest in a backup. */
export interface SavedConfig {
  readonly values: Readonly<Record<string, string>>
  /** The guest's notes, which are stored as lines that begin with `#`. */
  readonly description?: string
}

/** Parses the text of `GET …/vzdump/extractconfig`, without the sections of snapshots and the lines that vzdump adds (`#qmdump#map:…`). */
export function parseSavedConfig(text: string): SavedConfig {
  const values: Record<string, string> = {}
  const notes: string[] = []
  for (const line of maskSavedConfig(text).split(/\r?\n/)) {
    if (/^\[.*\]\s*$/.test(line)) break
    if (line.startsWith('#')) {
      if (!/^#(?:qmdump|vzdump)#/.test(line)) notes.push(unescapeNote(line.slice(1)))

      continue
    }

    const key = /^([A-Za-z][\w.-]*):/.exec(line)?.[1]
    if (key === undefined) continue

    const value = line.slice(key.length + 1).trim()
    // LXC options may repeat.
    values[key] = key.startsWith('lxc.') && values[key] !== undefined ? `${values[key]}\n${value}` : value
  }

  const {description: own, ...rest} = values
  const description = own ?? (notes.length > 0 ? notes.join('\n').trimEnd() : undefined)
  return {values: rest, ...(description !== undefined && description !== '' && {description})}
}

/** True if a container's setting continues after a carriage return, where LXC starts a new option and Proxmox VE does not. */
export function hasSplitSetting(text: string): boolean {
  return text.split('\n').some((line) => !line.startsWith('#') && line.trimEnd().includes('\r'))
}

/**
 * True if a configuration has lines that vzdump does not write, such as `[PENDING]` or `lxc.hook.start = …`.
 * `parseSavedConfig` skips them, but Proxmox VE may apply them.
 */
export function hasHiddenSettings(type: GuestType, text: string): boolean {
  const unparsed = text.split('\n').filter((line) => !/^(?:\s*$|#|[A-Za-z][\w.-]*:)/.test(line))
  return unparsed.some((line) => type !== 'qemu' || !/^\[special:(?:cloudinit|fleecing)\]$/.test(line))
}

/**
 * Names the disks of a VM that have no data in its archive: `scsi7 (/dev/sda)`. Unless such a line has `backup=0`, a
 * restore copies it, so the VM gets whichever disk has that name here (`restore_update_config_line` in qemu-server).
 */
export function disksWithoutData(text: string): string[] {
  const lines = text.split('\n')
  const archived = new Set(lines.map((line) => /^#qmdump#map:(\w+):[\w-]+:[\w.-]*:\w*:$/.exec(line)?.[1]))
  // Each line is read alone, so that a repeated key cannot hide an earlier one.
  const settings = lines.flatMap((line) => Object.entries(parseSavedConfig(line).values))

  const disks: string[] = []
  for (const [key, value] of settings) {
    if (!isDiskKey('qemu', key) && key !== 'cdrom' && key !== 'vmstate') continue

    const {kind, volume} = readDisk('qemu', key, value)
    const isEmptyOrIso = kind === 'cdrom' && /^(?:none|[\w.-]+:iso\/[^/]+)$/.test(volume)
    if (isEmptyOrIso || kind === 'cloudinit' || kind === 'unused') continue

    // Proxmox VE does not put the restored volume into a line with spaces.
    const isReplaced = isDiskKey('qemu', key) && archived.has(key) && !/\s/.test(value)
    if (!isReplaced) disks.push(`${key} (${volume})`)
  }

  return disks
}

/** Hides passwords, even though they are hashed, and the values of a container's variables. */
export function maskSavedConfig(text: string): string {
  return maskVariableLines(text).replaceAll(/(?<=^|\n)([A-Za-z][\w.-]*):[^\r\n]*/g, (line, key: string) =>
    isSecretKey(key) ? `${key}: ${MASK}` : maskOption(key, line),
  )
}

/** Removes a guest's notes, in which people often keep passwords. vzdump's own comments stay. */
export function withoutNotes(text: string): string {
  return text.replaceAll(/(?<=^|\n)(?:#(?!qmdump#|vzdump#)|description:)[^\n]*\n?/g, '')
}

function unescapeNote(line: string): string {
  return line.replaceAll(/(?:%[\dA-Fa-f]{2})+/g, (code) => {
    try {
      return decodeURIComponent(code)
    } catch {
      return code
    }
  })
}
