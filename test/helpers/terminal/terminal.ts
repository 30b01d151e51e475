import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {HOMELAB} from '../cli/program.js'
import {startCluster, type TestCluster} from '../proxmox/cluster.js'
import {PtySession} from './pty.js'

/** Gives a suite of terminal tests a cluster and a home folder, and removes both afterwards. */
export function useTerminal(): {readonly cluster: () => TestCluster; readonly open: (argv: string) => PtySession} {
  let cluster: TestCluster
  let folder: string
  let session: PtySession | undefined

  before(async () => {
    cluster = await startCluster()
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-terminal-'))
  })

  afterEach(async () => {
    await session?.end()
    session = undefined
  })

  after(async () => {
    await cluster.stop()
    fs.rmSync(folder, {recursive: true, force: true, maxRetries: 10})
  })

  return {
    cluster: () => cluster,
    open(argv) {
      const home = {HOME: folder, HOMELAB_CONFIG_DIR: folder, HOMELAB_STATE_DIR: folder, NO_COLOR: '1', TERM: 'xterm'}
      const env = {PATH: process.env.PATH ?? '', ...home, ...cluster.env}
      session = new PtySession(`${HOMELAB} ${argv}; echo "EXIT=$?"`, env)
      return session
    },
  }
}
