import {execFileSync} from 'node:child_process'
import fs from 'node:fs'

/** Removes a folder with all that is mounted inside. */
export function removeFolder(folder: string): void {
  const mounts = fs.existsSync('/proc/self/mounts') ? fs.readFileSync('/proc/self/mounts', 'utf8').split('\n') : []
  for (const point of mounts
    .map((line) => line.split(' ')[1] ?? '')
    .filter((mountPoint) => mountPoint.startsWith(`${folder}/`))) {
    execFileSync('umount', [point])
  }

  fs.rmSync(folder, {recursive: true, force: true, maxRetries: 10})
}
