import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import {QUICK_PASSWORD} from '../backup/copy-lab.js'

/** Follows the repair steps that the autopilot prints for a damaged repository. */
export function repairRepository(folder: string, searchPath = process.env['PATH']): void {
  const generated = `${folder}.password`
  const password = fs.existsSync(generated) ? fs.readFileSync(generated, 'utf8').trim() : QUICK_PASSWORD
  const env = {PATH: searchPath, RESTIC_REPOSITORY: folder, RESTIC_PASSWORD: password}
  const restic = (...args: readonly string[]): string =>
    execFileSync('restic', ['--no-cache', ...args], {env, encoding: 'utf8', stdio: 'pipe'})
  try {
    restic('check', '--read-data')
  } catch (error) {
    const report = (error as {stderr: string}).stderr
    for (const file of fs.readdirSync(path.join(folder, 'data'), {recursive: true, encoding: 'utf8'})) {
      if (file.length > 64 && report.includes(path.basename(file).slice(0, 8))) {
        fs.rmSync(path.join(folder, 'data', file))
      }
    }
  }

  const minor = Number(restic('version').split('.')[1])
  restic(...(minor < 16 ? ['rebuild-index'] : ['repair', 'index']))
}
