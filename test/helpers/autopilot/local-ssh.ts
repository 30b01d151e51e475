import fs from 'node:fs'
import path from 'node:path'

/** Writes an `ssh` that runs its command on this machine into a folder, and returns a `PATH` that finds it first. */
export function pathWithLocalSsh(folder: string): string {
  fs.mkdirSync(folder, {recursive: true})
  fs.writeFileSync(path.join(folder, 'ssh'), '#!/bin/sh\nfor last; do :; done\nexec sh -c "$last"\n', {mode: 0o755})
  return `${folder}:${process.env['PATH']}`
}
