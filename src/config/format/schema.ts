import * as z from 'zod/mini'
import {OS_TYPES} from '../../domain/create/vm-hardware.js'
import {described, optional, titled} from '../../domain/described.js'
import {parseVmidSpan} from '../../domain/guest/vmid.js'
import {parseSize} from '../../domain/text/size.js'

/**
 * The schema of a configuration file. Rules that involve several keys are in `cross-checks.ts`, so that a wrong type in one place
 * hides no other problem.
 */

const text = z.string().check(z.minLength(1))
const words = z.union([text, z.array(text).check(z.minLength(1))])
const size = titled('size', z.string().check(z.refine((value) => parseSize(value).isOk(), {message: 'size'})))
const count = z.int().check(z.minimum(1))

/** A host or user name for OpenSSH. It must not begin with a dash, which ssh would read as an option. */
const sshName = z.string().check(z.regex(/^[^\s-][^\s]*$/, {message: 'sshName'}))
const ssh = {
  user: optional(
    sshName,
    'User for SSH connections to the nodes. SSH users other than root need sudo on the nodes.',
    'root',
  ),
  port: optional(
    z.int().check(z.minimum(1), z.maximum(65_535)),
    'SSH port of the nodes. Default: the port in your OpenSSH configuration.',
  ),
  identityFile: optional(
    text,
    'Private key file for SSH connections to the nodes. Default: the keys in your OpenSSH configuration.',
  ),
  hosts: optional(z.record(z.string(), sshName), 'SSH host name or IP address of individual nodes, by node name.'),
  jump: optional(
    z.boolean(),
    "Connect to guests and other nodes through the node at the login's address, for example over a VPN.",
    false,
  ),
}

const creation = {
  cores: optional(
    count,
    'Number of CPU cores of a new guest. Default: the value of the cloned template, otherwise 2 for a VM and unlimited for a container.',
  ),
  memory: optional(
    z.union([count, size]),
    'Memory of a new guest. A memory size without a unit means MiB. Default: the value of the cloned template, otherwise 2GiB for a Linux VM and 512MiB for a container.',
  ),
  diskSize: optional(
    z.union([count, size]),
    'Size of the boot disk of a new guest. A disk size without a unit means GiB. Default: the size of the cloned template or the image, otherwise 32GiB for a Linux VM and 8GiB for a container.',
  ),
  bridge: optional(text, 'Network bridge of a new guest. Default: the bridge of the template, or `vmbr0`.'),
  storage: optional(
    text,
    'Proxmox storage for the disks of a new guest. Default: the storage of the template, or the disk pool with the most free space.',
  ),
  pool: optional(text, 'Resource pool to which a new guest is added.'),
  tags: optional(z.array(text), 'Tags of a new guest.'),
  vmids: optional(
    z.string().check(z.refine((value) => parseVmidSpan(value).isOk(), {message: 'vmids'})),
    'Range of VMIDs for new guests, such as `8000-8099`. Default: any free VMID.',
  ),
}

const defaults = z.strictObject(creation)
const nodes = z.record(z.string(), defaults)

const audit = {
  ignore: optional(
    z.array(z.string()),
    'Findings that are intended, each as `CODE`, `CODE:GUEST` or `CODE:GUEST:REASON`. `GUEST` can be a pattern such as `k3s-*`, or `tag=lab`.',
  ),
}

const placement = {
  memoryCeiling: optional(
    z.int().check(z.minimum(1), z.maximum(1000)),
    'Maximum percentage of the memory of a node that may be in use after homelab places a guest there. Above 100, memory is overcommitted. Default: 100 to start a new guest, 90 to migrate one.',
    90,
  ),
}

const token = z.strictObject({
  id: described(text, 'ID of the API token, in the form `user@realm!name`.'),
  secret: optional(
    text,
    'Secret of the API token in plain text. For an API token, set exactly one of `secret`, `secretFile`, `secretEnv` and `secretCommand`.',
  ),
  secretFile: optional(text, 'File that contains the token secret.'),
  secretEnv: optional(text, 'Environment variable that contains the token secret.'),
  secretCommand: optional(words, 'Command that prints the token secret, such as `pass show proxmox`.'),
})

const context = z.strictObject({
  endpoints: described(
    words,
    'API URLs of the cluster nodes, such as `https://pve1.lan:8006`. homelab tries the API URLs of the nodes in the listed order.',
  ),
  fingerprint: optional(
    text,
    'SHA-256 fingerprint of the TLS certificate to trust. Without `fingerprint` or `caFile`, homelab trusts the certificate authorities of the system.',
  ),
  caFile: optional(
    text,
    'PEM file with the certificate authority of the cluster. Set either `caFile` or `fingerprint` for a cluster, not both.',
  ),
  token: optional(token, 'API token to log in with. Log in to a cluster with either `token` or `user`, not both.'),
  user: optional(
    text,
    'User to log in with, including the realm, such as `root@pam`. homelab prompts for the password unless you set one of the password keys.',
  ),
  password: optional(text, 'Password of `user` in plain text.'),
  passwordFile: optional(text, 'File that contains the password of `user`.'),
  passwordEnv: optional(text, 'Environment variable that contains the password of `user`.'),
  passwordCommand: optional(words, 'Command that prints the password of `user`.'),
  defaults: optional(
    defaults,
    'Default settings for new guests in this cluster. The `defaults` for a specific cluster override the top-level `defaults`.',
  ),
  nodes: optional(nodes, 'Default settings for new guests on individual nodes of this cluster, by node name.'),
  audit: optional(z.strictObject(audit), 'Settings for `backup audit`, and for the backup checks of `doctor`.'),
  placement: optional(z.strictObject(placement), 'Limits that apply when homelab chooses a node for a guest.'),
  ssh: optional(z.strictObject(ssh), 'SSH settings for the commands that connect to a node.'),
})

/** An image for `template build`; exactly one of the checksums, see `cross-checks.ts`. */
const image = {
  url: described(text, 'Download URL of a `.qcow2`, `.img`, `.raw` or `.vmdk` disk image.'),
  checksumUrl: optional(
    text,
    'URL of a checksum file that lists the image. For a cloud image, set exactly one of `checksumUrl` and `checksum`.',
  ),
  checksum: optional(text, 'Checksum of the image, in the form `sha256:DIGEST`.'),
  title: optional(text, 'Display name of the image. Default: the name of the image.'),
  user: optional(text, 'Name of the default user that cloud-init creates in the image.'),
  osType: optional(z.enum(OS_TYPES), 'Proxmox guest OS type. The OS type `l26` means Linux.', 'l26'),
  hasAgent: optional(
    z.boolean(),
    'Whether the image includes the QEMU guest agent. Otherwise a build boots the image to install it.',
  ),
  cpu: optional(text, 'CPU type of the template, for images that do not run on the default CPU type.'),
  firmware: optional(
    z.enum(['bios', 'uefi']),
    'Firmware that the image boots with. Default: the usual firmware for `osType`.',
  ),
}

const machineClass = z.strictObject({
  ...creation,
  template: optional(text, 'Template from which guests of this class are created.'),
  image: optional(text, 'Volume or URL of a disk image to use instead of a template.'),
  node: optional(text, 'Node on which guests of this class are created. Default: the node that fits best.'),
  count: optional(count, 'Number of guests to create. Default: 1.'),
  spread: optional(
    z.boolean(),
    'Place guests whose names differ only by a number, such as `web-1` and `web-2`, on different nodes. Default: `false`.',
  ),
})

export const configurationSchema = z.strictObject({
  currentContext: optional(
    text,
    'Name of the context that commands use unless you pass `--context`. Default: the only context, if there is exactly one.',
  ),
  defaults: optional(defaults, 'Default settings for new guests in all contexts.'),
  nodes: optional(
    nodes,
    'Default settings for new guests on individual nodes, by node name. They override `defaults`.',
  ),
  contexts: optional(
    z.record(z.string(), context),
    'Clusters and their logins, by context name. `homelab auth login` adds a context (saved cluster connection) to the config file.',
  ),
  machineClasses: optional(
    z.record(z.string(), machineClass),
    'Presets for new guests, by class name. Select one with `--class`. It overrides the settings in `defaults` and `nodes`.',
  ),
  images: optional(
    z.record(z.string(), z.strictObject(image)),
    'Your own cloud images for `homelab proxmox template build`, by image name.',
  ),
})

export type RawConfiguration = z.infer<typeof configurationSchema>
export type RawContext = z.infer<typeof context>
export type RawImage = NonNullable<RawConfiguration['images']>[string]
export type RawCreation = z.infer<z.ZodMiniObject<typeof creation>>
