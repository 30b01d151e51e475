import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import type {Autopilot} from '../../core/autopilot.js'
import type {TestGuest} from '../../core/drivers/restorer.js'
import type {RunningTest} from './trial.js'

/** Replaces the service's screenshot with the screen of its test guest. An error only causes a warning. */
export async function saveScreenshot(
  {autopilot, run, service, signal, warn}: RunningTest,
  guest: TestGuest,
): Promise<void> {
  const file = fileOf(autopilot, service.name, run)
  if (file === undefined || signal.aborted) return
  try {
    const png = await guest.screenshot?.()
    if (png === undefined) return
    fs.rmSync(path.dirname(file), {force: true, recursive: true})
    fs.mkdirSync(path.dirname(file), {recursive: true, mode: 0o700})
    fs.writeFileSync(`${file}.tmp`, png, {mode: 0o600})
    fs.renameSync(`${file}.tmp`, file)
  } catch (error) {
    warn(`cannot save the screenshot: ${(error as Error).message}`)
  }
}

/**
 * Returns the PNG file of the service's last restore test, if that test took one. An earlier test's picture would show
 * a booted guest next to a failed restore.
 */
export function lastScreenshot(
  autopilot: Autopilot,
  service: string,
): {readonly file: string; readonly run: string} | undefined {
  const [step] = autopilot.state.stepsOf(service, 1, ['restore-test', 'drill'])
  if (step === undefined) return undefined
  const file = fileOf(autopilot, service, step.run)
  return file !== undefined && fs.existsSync(file) ? {file, run: step.run} : undefined
}

function fileOf({installation: {stateFolder}}: Autopilot, service: string, run: string): string | undefined {
  // A service can be named after a guest, so its name must not become a path.
  const folder = createHash('sha256').update(service).digest('hex')
  return stateFolder === undefined ? undefined : path.join(stateFolder, 'screenshots', folder, `${run}.png`)
}
