import {execFileSync, spawn} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {ALLOW_SSH} from './fake-ssh.js'
import {freePort} from './free-port.js'

export interface NodeSshd {
  /** A temporary folder. `bin` is first in the node's PATH, and the volume `STORAGE:NAME` is the file `NAME`. */
  readonly home: string
  /** With these variables, every ssh connects to this server, through the script `client/ssh`. */
  readonly env: Readonly<Record<string, string>>
  /** Writes a shell script below `home`. */
  program(name: string, text: string): void
  stop(): void
}

/** Starts a real SSH server on loopback that passes for a node. */
export async function startNodeSshd(node: string): Promise<NodeSshd> {
  const home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-root-'))
  const at = (name: string) => path.join(home, name)
  const program = (name: string, text: string) => fs.writeFileSync(at(name), `#!/bin/sh\n${text}\n`, {mode: 0o755})
  for (const name of ['bin', 'client']) fs.mkdirSync(at(name))

  for (const name of ['host', 'user']) execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', at(name)])

  const port = await freePort()
  fs.writeFileSync(at('known'), `[127.0.0.1]:${port} ${fs.readFileSync(at('host.pub'), 'utf8')}`)
  program('bin/whoami', 'echo root')
  program('bin/hostname', `echo ${node}`)
  program('bin/pvesm', `echo "${home}/\${2#*:}"`)
  program(
    'client/ssh',
    `exec /usr/bin/ssh -F /dev/null -i ${at('user')} -l ${os.userInfo().username} -oHostName=127.0.0.1 -oPort=${port} -oUserKnownHostsFile=${at('known')} "$@"`,
  )
  fs.writeFileSync(
    at('config'),
    `Port ${port}\nListenAddress 127.0.0.1\nKexAlgorithms curve25519-sha256\nHostKey ${at('host')}\nAuthorizedKeysFile ${at('user.pub')}
StrictModes no\nUsePAM no\nPidFile none\nSubsystem sftp internal-sftp\nSetEnv HOME=${home} PATH=${at('bin')}:/usr/bin:/bin\n`,
  )
  if (process.getuid?.() === 0) fs.mkdirSync('/run/sshd', {recursive: true})

  const server = spawn('/usr/sbin/sshd', ['-D', '-e', '-f', at('config')], {stdio: ['ignore', 'ignore', 'pipe']})
  await once(server.stderr, 'data')
  return {
    home,
    env: {...ALLOW_SSH, PATH: `${at('client')}:/usr/bin:/bin`},
    program,
    stop() {
      server.kill()
      fs.rmSync(home, {recursive: true, force: true})
    },
  }
}
