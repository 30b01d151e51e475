/** A module hook that imports script files as text: https://nodejs.org/api/module.html#customization-hooks */

import fs from 'node:fs'
import path from 'node:path'
import {SCRIPT_EXTENSIONS} from './script-files.cjs'

export function load(url, context, nextLoad) {
  const file = new URL(url)
  if (!SCRIPT_EXTENSIONS.includes(path.extname(file.pathname))) return nextLoad(url, context)

  const text = fs.readFileSync(file, 'utf8')
  return {format: 'module', shortCircuit: true, source: `export default ${JSON.stringify(text)}`}
}
