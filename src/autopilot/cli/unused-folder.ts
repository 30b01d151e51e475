import fs from 'node:fs'
import path from 'node:path'

/** Returns the path of a folder that does not exist yet. A name that is taken gets a number. */
export function unusedFolder(parent: string, name: string): string {
  for (let number = 1; ; number++) {
    const folder = path.join(parent, number === 1 ? name : `${name}-${number}`)
    if (!fs.existsSync(folder)) return folder
  }
}
