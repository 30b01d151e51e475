import fs from 'node:fs'
import path from 'node:path'
import type {ConfigFolder} from '../cli/config-folder.js'

const GIB = 1024 ** 3
/** The mounts of each container, with the size of the sparse file in each. */
const MOUNTS = {
  gallery: {gallery: 1024, 'gallery/photos': 40 * GIB},
  player: {settings: 1024, films: 900 * GIB},
}

/** Creates the data of two containers, and a stand-in for `docker` that lists them. Returns its folder, for the PATH. */
export function mediaHost(folder: ConfigFolder): string {
  const containers = Object.entries(MOUNTS).map(([name, mounts]) => {
    for (const [mount, bytes] of Object.entries(mounts)) fs.truncateSync(folder.write(`${mount}/data`, ''), bytes)

    return {
      Id: name,
      Name: `/${name}`,
      Image: 'sha256:b2',
      State: {Status: 'running', ExitCode: 0, StartedAt: '2026-01-01T00:00:00Z'},
      HostConfig: {RestartPolicy: {Name: 'always'}},
      Config: {Image: name},
      Mounts: Object.keys(mounts).map((mount) => ({
        Type: 'bind',
        Source: path.join(folder.path, mount),
        Destination: `/${mount}`,
        RW: true,
      })),
    }
  })
  const script = `#!/bin/sh
case $1 in ps) echo gallery player ;; container) echo '${JSON.stringify(containers)}' ;; esac
`
  return path.dirname(folder.write('bin/docker', script, 0o755))
}
