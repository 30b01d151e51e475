import {execFileSync} from 'node:child_process'
import {fileURLToPath} from 'node:url'

const SCRIPT = fileURLToPath(new URL('squashed-share.py', import.meta.url))

/** Mounts a folder as the share `nas:/export`, on which root has only the rights of nobody. `umount` ends it. */
export function mountSquashed(exported: string, mountPoint: string): void {
  // -B keeps __pycache__ out of the sources.
  execFileSync('/usr/bin/python3', ['-B', SCRIPT, exported, mountPoint])
}
