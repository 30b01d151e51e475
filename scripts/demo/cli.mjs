/** `npm run demo`: the everyday commands, in at most 50 lines of an 80-column terminal. */

import {capture, finished, homelab, print, runDemo, show, start} from './session.mjs'

const NEXT_STEPS = `npm run demo:autopilot  # backups, alerts and a recovery after a fire
# Install homelab (docs/getting-started/install.md), and connect your cluster:
homelab auth login https://pve1.lan:8006 --user root@pam --create-token --use`

await runDemo(async () => {
  await homelab('proxmox cluster status')
  await homelab('proxmox vm create web ubuntu-22.04 --node pve1 --no-ssh-key --start')
  await homelab('proxmox lxc create cache debian-12 --no-ssh-key --jq .vmid')
  await homelab('proxmox snapshot create web before-upgrade')

  const backup = 'proxmox backup run web --storage nas --no-wait'
  print(`\n$ task=$(homelab ${backup})`)
  const task = await capture(backup)
  print('$ homelab proxmox task wait "$task"')
  await finished(start(`proxmox task wait ${task}`))

  await homelab('proxmox backup audit proxy', [10])
  show('Next steps', NEXT_STEPS)
}, 'demo-backups')
