/** Measures how long a backup pauses a container that keeps writing 10 MB. Needs root and Docker. */

import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import {fileURLToPath} from 'node:url'

const MOUNT_MB = [200, 2000]
const FILE_MB = 10
const BACKUPS = 5
const WRITER =
  'while :; do /busybox dd if=/dev/urandom of=/data/index bs=1M count=10 conv=notrunc; /busybox sleep 0.3; done'

/** @returns {number[][]} the size of each mount in MB, and its median pause in milliseconds */
export function benchPause() {
  const argv = ['--import', import.meta.resolve('../sources.mjs'), fileURLToPath(import.meta.url)]
  return JSON.parse(execFileSync(process.execPath, argv, {encoding: 'utf8'}))
}

function medianPause(docker, megabytes) {
  const name = `app${megabytes}`
  const at = (file) => docker.at(`${name}/${file}`)
  for (const folder of ['data', 'config', 'backups']) fs.mkdirSync(at(folder), {recursive: true, mode: 0o700})

  const contents = Buffer.alloc(FILE_MB * 1e6, 'x')
  for (let index = 0; index < megabytes / FILE_MB; index++) fs.writeFileSync(at(`data/file${index}`), contents)

  const config = {backup: {root: at('backups'), backend: 'restic'}, services: [{name, type: 'docker', container: name}]}
  fs.writeFileSync(at('config/homelab-autopilot.yaml'), JSON.stringify(config), {mode: 0o600})
  docker.run(
    'docker',
    'run',
    '--detach',
    `--name=${name}`,
    '--network=none',
    `--volume=${at('data')}:/data`,
    'writer',
    '/busybox',
    'sh',
    '-c',
    WRITER,
  )

  const folders = ['CONFIG', 'STATE', 'DATA', 'CACHE'].map(
    (kind) => `HOMELAB_${kind}_DIR=${at(kind === 'DATA' ? 'share' : kind.toLowerCase())}`,
  )
  const homelab = fileURLToPath(new URL('../../bin/run.js', import.meta.url))
  const pauses = Array.from({length: BACKUPS}, () => {
    const since = `--since=${Date.now() / 1000}`
    docker.run('env', ...folders, process.execPath, homelab, 'autopilot', 'backup', 'run')
    const filters = ['--filter=event=pause', '--filter=event=unpause', '--format={{.TimeNano}}']
    const [paused, resumed] = docker
      .run('docker', 'events', since, `--until=${Date.now() / 1000}`, ...filters)
      .split('\n')
    if (resumed === undefined) throw new Error('the backup did not pause the container')
    return (Number(resumed) - Number(paused)) / 1e6
  })
  docker.run('docker', 'rm', '--force', name)
  return pauses.toSorted((a, b) => a - b)[Math.floor(BACKUPS / 2)]
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const {TestDocker} = await import('../../test/helpers/programs/docker.ts')
  const docker = new TestDocker()
  await docker.start()
  try {
    docker.run('docker', 'import', docker.at('root.tar'), 'writer')
    console.log(JSON.stringify(MOUNT_MB.map((megabytes) => [megabytes, medianPause(docker, megabytes)])))
  } finally {
    await docker.stop()
  }
}
