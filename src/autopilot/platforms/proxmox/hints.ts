import type {Failure} from '../../../domain/failure.js'

/** The flags that `autopilot restore` supports. Its error hints may suggest only these flags. */
const OWN_FLAGS = new Set(['--as', '--in-place', '--local', '--no-safety-copy'])
const NAMES_COMMAND = /\b(?:homelab|pct|qm|qmrestore|restic) /
const MORE_OPTIONS = 'For more options, restore the archive directly: homelab proxmox backup restore --help'

/**
 * Filters an error hint that was written for the `proxmox backup restore` command. Removes each sentence that suggests
 * a flag that the autopilot does not support.
 */
export function withOwnFlags<F extends Failure>(failed: F): F {
  const sentences = failed.hint?.split(/\. (?=[A-Z])/) ?? []
  const usable = sentences.filter((sentence) => {
    // A hint may suggest another command, as in "run qm stop --skiplock". Ignore that command's flags, because the
    // autopilot does not have to support them.
    const [advice = ''] = sentence.split(NAMES_COMMAND)
    return (advice.match(/(?<!\S)--[a-z-]+/g) ?? []).every((flag) => OWN_FLAGS.has(flag))
  })
  return usable.length === sentences.length ? failed : {...failed, hint: [...usable, MORE_OPTIONS].join('. ')}
}
