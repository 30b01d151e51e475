/** Compares `backup download` and `backup upload` with scp and sha256sum at both ends, over OpenSSH on loopback. */

import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import {fileURLToPath} from 'node:url'
import {measured, report} from './upload.mjs'

const homelab = fileURLToPath(new URL('../../bin/run.js', import.meta.url))
const ROUNDS = 3
/** Multiples of scp's time, and megabytes. */
const TARGETS = {megabytes: 200, ratio: 1.3}

/**
 * @param gibibytes the size of the archive; the targets assume 1
 * @returns how many targets were missed
 */
export async function benchTransfer(gibibytes) {
  if (!fs.existsSync('/usr/sbin/sshd')) {
    console.log('\nBackup transfers: left out, sshd is not installed')
    return 0
  }

  await import('../sources.mjs')
  const {startNodeSshd} = await import('../../test/helpers/network/node-sshd.ts')
  const node = await startNodeSshd('pve')
  const env = {...node.env, HOME: node.home, HOMELAB_CONFIG_DIR: path.join(node.home, 'homelab')}
  const json = (...args) =>
    JSON.parse(execFileSync(process.execPath, [homelab, ...args, '--json'], {env, stdio: 'pipe'}))
  try {
    json('simulator', 'start', '--fixture', 'home', '--speed', 'instant')
    const {volume} = json('backup', 'run', 'pihole', '--storage', 'local')
    const [remote, local] = ['backup', 'laptop'].map((folder) => path.join(node.home, folder, path.basename(volume)))
    for (const file of [remote, local]) fs.mkdirSync(path.dirname(file))

    execFileSync('sh', ['-c', `head -c ${Math.ceil(gibibytes * 2 ** 30)} /dev/urandom >"$0"`, remote])

    async function compare(target, scpPaths, words) {
      const byHand = `scp -S ssh ${scpPaths} && sha256sum ${local} && ssh pve sha256sum ${remote}`
      const cases = [
        {argv: ['sh', '-c', byHand], name: 'scp and sha256sum'},
        {argv: [process.execPath, homelab, 'backup', ...words], name: `backup ${words[0]}`},
      ]
      const runs = cases.map(() => [])
      for (let round = 0; round < ROUNDS; round++) {
        for (const [index, benchCase] of cases.entries()) {
          fs.rmSync(target, {force: true})
          // Otherwise a run would wait for the writes of the previous one.
          execFileSync('sync', ['-f', node.home])
          runs[index].push(await measured(benchCase, env))
        }
      }

      return report(`Backup ${words[0]} of ${gibibytes} GiB`, cases, runs, TARGETS)
    }

    const missed = await compare(local, `pve:${remote} ${local}`, ['download', volume, '--to', path.dirname(local)])
    return missed + (await compare(remote, `${local} pve:${remote}`, ['upload', local, '--storage', 'local']))
  } finally {
    json('simulator', 'stop', '--purge')
    node.stop()
  }
}
