/** The limits that users can meet. `scripts/docs/limits.mjs` describes each one for the reference. */

const KIB = 2 ** 10
const MIB = 2 ** 20

export const LIMITS = {
  textBytes: 8 * MIB,
  projectFileBytes: 64 * KIB,
  anchorUses: 10_000,
  proxmoxAnswerBytes: 128 * MIB,
  downloadedTextBytes: 4 * MIB,
  /** Proxmox VE's own, for `input-data` in `POST …/agent/exec`. */
  agentInputBytes: 64 * KIB,
  /** Such a file needs several hundred requests and some minutes. */
  agentFileBytes: 16 * MIB,
  sharedInputBytes: 16 * MIB,
  setupLogBytes: 64 * MIB,
  programOutputBytes: 256 * MIB,
  guestProgramOutputBytes: 4 * MIB,
  databaseScriptOutputBytes: 32 * MIB,
  pluginOutputBytes: MIB,
  bundledPluginBytes: MIB,
  remoteListingBytes: 400 * MIB,
  consistencyListingBytes: 256 * MIB,
  replacedFileBytes: 256 * MIB,
  checkedBodyBytes: 16 * MIB,
  registryTags: 100_000,
  registryPages: 1000,
  registryPageBytes: 16 * MIB,
  dashboardRequestBytes: 64 * KIB,
  dashboardRestoreBytes: MIB,
} as const

/** The option of `yaml` for converting a config or resource file. The library counts the anchor itself as a use. */
export const CONFIG_ALIASES = {maxAliasCount: LIMITS.anchorUses + 1}
