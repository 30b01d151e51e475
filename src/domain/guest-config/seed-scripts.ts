import {Result} from 'neverthrow'
import {namedScript} from '../shell/script-name.js'
import {shellScript} from '../shell/script.js'
import installAgent from './scripts/install-agent.sh'
import printResult from './scripts/print-result.sh'

/** The console line of a failed installation. Without an agent, the guest has no other way to report it. */
export const AGENT_INSTALL_FAILED = 'homelab: cannot install qemu-guest-agent'

export const INSTALL_AGENT = `#!/bin/sh\n${namedScript('install-agent', shellScript([installAgent], {AGENT_INSTALL_FAILED}))}\n`

/** Written by `statusScript`. SELinux probably lets a confined agent read this folder. */
export const STATUS_FILE = '/run/cloud-init/homelab-status'

/** Exit codes of `CLOUD_INIT_RESULT`: EX_TEMPFAIL and EX_UNAVAILABLE of sysexits.h. */
export const RESULT_EXIT = {running: 75, noCloudInit: 69} as const

export const CLOUD_INIT_RESULT = namedScript(
  'cloud-init-result',
  shellScript([printResult], {
    EXIT_NO_CLOUD_INIT: RESULT_EXIT.noCloudInit,
    EXIT_RUNNING: RESULT_EXIT.running,
    STATUS_FILE,
  }),
)

/** The errors in cloud-init's `result.json`: none after a success, and undefined if the output is not a result. */
export function cloudInitErrors(output: string): string[] | undefined {
  type ResultFile = {v1?: {datasource?: unknown; errors?: unknown}} | null
  const parsed = Result.fromThrowable((): ResultFile => JSON.parse(output))().unwrapOr(null)
  const {datasource, errors} = parsed?.v1 ?? {}
  if (!Array.isArray(errors)) return undefined

  const hasReadSeed = typeof datasource === 'string' && datasource.includes('NoCloud')
  const texts = errors.map((error) => (typeof error === 'string' ? error : JSON.stringify(error)))
  return hasReadSeed ? texts : ['cloud-init did not read the seed image', ...texts]
}
