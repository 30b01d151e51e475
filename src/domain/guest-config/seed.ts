import {isoImage} from '../text/iso9660.js'
import {INSTALL_AGENT} from './seed-scripts.js'
import {STATUS_PART, statusScript} from './seed-status.js'
import {mergeUserData} from './user-data-merge.js'
import type {UserData} from './user-data.js'

/** What a seed image adds to the cloud-init data that Proxmox VE generates. */
export interface SeedRequest {
  readonly userData?: UserData | undefined
  readonly installsAgent: boolean
  /** A shell script that repairs the image, and runs before the agent is installed. */
  readonly imageFix?: string | undefined
  /** True if the VM becomes a template. */
  readonly isTemplate: boolean
}

/** The three files of `GET …/cloudinit/dump`. */
interface GeneratedData {
  readonly user: string
  readonly network: string
  readonly meta: string
}

/** Base64 has no `_`, so no encoded part can contain the boundary. */
const BOUNDARY = 'homelab_seed'
/** Lists are joined. For any other value, the first part that sets it wins. */
const MERGE_TYPE = 'list(append)+dict(no_replace,recurse_list)+str()'
const REPLACE_KEYS = 'dict(replace)+list()+str()'

/**
 * Writes a NoCloud seed image. It has the instance ID of the VM's own cloud-init drive, so cloud-init does not run again
 * when that drive returns (docs/proxmox/guests.md, "Cloud-init"). The image may contain secrets.
 */
export function seedImage(request: SeedRequest, generated: GeneratedData): Buffer {
  const {isTemplate, userData} = request
  const isMerged = userData !== undefined && userData.format !== 'other'
  const merged = isMerged ? mergeUserData(userData, generated.user, isTemplate) : undefined
  return isoImage('cidata', {
    'meta-data': generated.meta + (merged?.meta ?? ''),
    'network-config': generated.network,
    'user-data': mergedUserData(request, merged?.generated ?? generated.user, merged?.overrides),
  })
}

function mergedUserData(
  {imageFix, installsAgent, isTemplate, userData}: SeedRequest,
  generated: string,
  overrides?: string,
): string {
  if (userData?.format === 'other') return userData.content.reveal()

  const parts: string[] = []
  if (userData !== undefined) parts.push(mimePart('user-data', userData.format, userData.content.reveal()))
  if (overrides !== undefined) parts.push(mimePart('overrides', 'cloud-config', overrides, REPLACE_KEYS))
  // Scripts run in the order of their names, so the agent answers even if the user's script hangs.
  if (installsAgent) parts.push(mimePart('00-install-agent', 'x-shellscript', INSTALL_AGENT))
  if (imageFix !== undefined) parts.push(mimePart('00-fix-image', 'x-shellscript', imageFix))

  parts.push(mimePart(STATUS_PART, 'cloud-boothook', statusScript(isTemplate)))
  // Each clone upgrades its own packages.
  if (isTemplate) parts.push(mimePart('template', 'cloud-config', '#cloud-config\npackage_upgrade: false\n'))

  // A template gets no account, unless the user's file may rely on the default one.
  const needsAccount = !isTemplate || userData !== undefined
  parts.push(mimePart('proxmox', 'cloud-config', needsAccount ? generated : '#cloud-config\nusers: []\n'))
  const header = `Content-Type: multipart/mixed; boundary="${BOUNDARY}"\nMIME-Version: 1.0\n`
  return [header, ...parts, `--${BOUNDARY}--\n`].join('\n')
}

function mimePart(name: string, format: string, content: string, mergeType = MERGE_TYPE): string {
  // A nested message keeps its own headers and merge rules.
  if (format === 'mime') return `--${BOUNDARY}\n${content}`

  const base64 = Buffer.from(content).toString('base64')
  return [
    `--${BOUNDARY}`,
    `Content-Type: text/${format}; charset="utf-8"`,
    'Content-Transfer-Encoding: base64',
    `Content-Disposition: attachment; filename="${name}"`,
    `Merge-Type: ${mergeType}`,
    '',
    ...(base64.match(/.{1,76}/g) ?? []),
  ].join('\n')
}
