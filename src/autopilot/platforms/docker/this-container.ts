import fs from 'node:fs'

/**
 * True for the container in which the autopilot runs, or whose network it uses. Docker mounts the host name file of
 * that container.
 */
export function isThisContainer(id: string): boolean {
  const mounts = '/proc/self/mountinfo'
  return fs.existsSync(mounts) && fs.readFileSync(mounts, 'utf8').includes(`/${id}/hostname `)
}
