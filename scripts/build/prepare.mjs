/**
 * npm's `prepare` step: builds the program.
 *
 * To install from a Git address, npm clones the repository and installs the build tools there. But it passes `--global`
 * on to that step, which then installs nothing in the clone. So this script installs the tools if they are missing.
 */

import {execSync} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import {fileURLToPath} from 'node:url'
import '../../bin/check-node.js'

const root = fileURLToPath(new URL('../..', import.meta.url))
if (process.env.npm_config_global === 'true' && !fs.existsSync(path.join(root, 'node_modules/esbuild'))) {
  // On Windows, npm is a batch file, which only a shell can start.
  execSync('npm ci --global=false --prefix=. --include=dev --ignore-scripts --no-audit --no-fund', {
    cwd: root,
    stdio: 'inherit',
  })
}

await import('./build.mjs')
