/** A real SSH server on loopback, for measures that include the cost of logins. */

import {execFileSync, spawn} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import os from 'node:os'
import {serveHttp} from './servers.mjs'

/** Starts sshd with its default ciphers, and makes the lab's `ssh` connect to it, whatever host it is given. */
export async function startSshd(lab) {
  for (const key of ['host-key', 'key']) {
    execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', lab.path(key)])
  }

  const port = await freePort()
  if (process.getuid() === 0) fs.mkdirSync('/run/sshd', {recursive: true})

  const settings = [
    'ListenAddress=127.0.0.1',
    'PidFile=none',
    'StrictModes=no',
    `AuthorizedKeysFile=${lab.path('key.pub')}`,
  ]
  const args = ['-D', '-e', '-f', '/dev/null', '-p', String(port), '-h', lab.path('host-key')]
  const server = spawn('/usr/sbin/sshd', [...args, ...settings.map((setting) => `-o${setting}`)])
  lab.onClose(() => server.kill())
  let log = ''
  server.stderr.setEncoding('utf8').on('data', (text) => (log += text))
  await once(server.stderr, 'data')

  const client = [
    `-F /dev/null -i '${lab.path('key')}' -l '${os.userInfo().username}' -oHostName=127.0.0.1 -oPort=${port}`,
    `-oUserKnownHostsFile='${lab.path('known_hosts')}' -oStrictHostKeyChecking=accept-new`,
  ]
  fs.writeFileSync(lab.path('bin/ssh'), `#!/bin/sh\nexec /usr/bin/ssh ${client.join(' ')} "$@"\n`)
  return {logins: () => log.match(/^Accepted /gm)?.length ?? 0}
}

async function freePort() {
  const {server} = await serveHttp(() => {})
  const {port} = server.address()
  await once(server.close(), 'close')
  return port
}
