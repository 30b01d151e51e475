/** Measures `backup audit` on a large, healthy cluster. */

import {execFile} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import {promisify} from 'node:util'
import {startCountedCluster} from './counted-cluster.mjs'

const GUESTS = 200
const BACKUPS_PER_GUEST = 30
const RECORD_PEAK = `process.on('exit', () => require('fs').writeFileSync('peak-kib', String(process.resourceUsage().maxRSS)))`

export const AUDIT_TARGETS = {'requests per guest': 3, 'peak memory in MiB': 150}

/** Returns the parts of a fixture for VMs that one job backs up. */
export function backedUpCluster({backupsPerGuest, guests: count, mailto}) {
  const guests = Array.from({length: count}, (_, index) => {
    const vmid = 1000 + index
    const config = {
      agent: '1',
      memory: '64',
      name: `guest-${index}`,
      net0: 'virtio,bridge=vmbr0',
      scsi0: `disks:vm-${vmid}-disk-0,size=8G`,
      smbios1: `uuid=00000000-0000-4000-8000-00000000${vmid}`,
    }
    return {vmid, type: 'qemu', node: `pve${(index % 3) + 1}`, running: true, agent: true, config}
  })
  const share = {type: 'nfs', path: '/mnt/pve/nas', shared: 1, options: {export: '/pve', server: '192.0.2.10'}}
  const options = {
    all: 1,
    storage: 'nas',
    compress: 'zstd',
    ...(mailto && {mailto}),
    'notes-template': '{{guestname}}',
  }
  return {
    guests,
    volumes: [],
    storages: [
      {storage: 'disks', type: 'lvmthin', content: ['images'], totalBytes: 1e13},
      {...share, storage: 'nas', content: ['backup'], totalBytes: 1e14},
    ],
    backupJobs: [{id: 'nightly', schedule: '02:00', pastRuns: backupsPerGuest, options}],
  }
}

/** Returns the name and value of each measure. Throws unless the audit finds every guest healthy. */
export async function benchAudit({environment, homelab, root, scratch}) {
  const cluster = backedUpCluster({backupsPerGuest: BACKUPS_PER_GUEST, guests: GUESTS, mailto: 'admin@homelab.test'})
  const {counts, env, simulator} = await startCountedCluster({environment, root}, cluster)
  try {
    fs.writeFileSync(path.join(scratch, 'record-peak.cjs'), RECORD_PEAK)
    const args = ['--require', './record-peak.cjs', homelab, 'proxmox', 'backup', 'audit', '--json']
    const startMs = performance.now()
    const {stdout} = await promisify(execFile)(process.execPath, args, {cwd: scratch, env})
    const seconds = (performance.now() - startMs) / 1000
    const {findings, guests} = JSON.parse(stdout)
    if (guests.filter(({state}) => state === 'ok').length !== GUESTS) {
      throw new Error(`expected ${GUESTS} healthy guests: ${findings.map(({message}) => message).join('; ')}`)
    }

    return [
      ['requests', counts.all],
      ['requests per guest', counts.all / GUESTS],
      ['requests at once', counts.peak],
      ['peak memory in MiB', Number(fs.readFileSync(path.join(scratch, 'peak-kib'), 'utf8')) / 1024],
      ['seconds', seconds],
    ]
  } finally {
    await simulator.stop()
  }
}
