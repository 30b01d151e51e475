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
  readonly port: number
  /** With these variables, every ssh connects to this server, through the script `client/ssh`. */
  readonly env: Readonly<Record<string, string>>
  /** Writes a shell script below `home`. */
  program(name: string, text: string): void
  /** How many logins the server has accepted. */
  logins(): number
  /** Sends a signal to the server and to the processes of its connections. */
  signal(name: NodeJS.Signals): void
  /** Ends the open connections. */
  disconnect(): void
  stop(): void
}

/**
 * Starts a real SSH server on loopback that passes for a node.
 * @param settings more lines for sshd_config
 */
export async function startNodeSshd(node: string, settings = ''): Promise<NodeSshd> {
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
StrictModes no\nUsePAM no\nPidFile none\nSubsystem sftp internal-sftp\nSetEnv HOME=${home} PATH=${at('bin')}:/usr/bin:/bin\n${settings}\n`,
  )
  if (process.getuid?.() === 0) fs.mkdirSync('/run/sshd', {recursive: true})

  const server = spawn('/usr/sbin/sshd', ['-D', '-e', '-f', at('config')], {stdio: ['ignore', 'ignore', 'pipe']})
  let log = ''
  server.stderr.setEncoding('utf8').on('data', (text: string) => (log += text))
  await once(server.stderr, 'data')
  const connections = (): number[] => {
    const children = fs.readFileSync(`/proc/${server.pid}/task/${server.pid}/children`, 'utf8')
    return (children.match(/\d+/g) ?? []).map(Number)
  }

  return {
    home,
    port,
    env: {...ALLOW_SSH, PATH: `${at('client')}:/usr/bin:/bin`},
    program,
    logins: () => log.match(/^Accepted /gm)?.length ?? 0,
    signal(name) {
      for (const pid of [server.pid!, ...connections()]) process.kill(pid, name)
    },
    disconnect() {
      for (const pid of connections()) process.kill(pid, 'SIGKILL')
    },
    stop() {
      server.kill()
      fs.rmSync(home, {recursive: true, force: true})
    },
  }
}
