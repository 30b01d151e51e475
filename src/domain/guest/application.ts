import {homelab, prose, type Advice, type Prose} from '../text/advice.js'

/** True for a container that runs a program instead of an init system, like those from OCI images. */
export function isApplicationContainer(config: Readonly<Record<string, unknown>>): boolean {
  return !/^(?:(?:\/usr)?\/sbin\/init|\S*\/systemd)(?: |$)/.test(String(config['entrypoint'] ?? '/sbin/init'))
}

/** The command that shows the output of a container's program, which Proxmox VE otherwise discards. */
export function trialCommand(vmid: number | string): Advice {
  return homelab`proxmox lxc start ${vmid} --trial`
}

/** The hint for a container whose program has exited. */
export function trialHint(vmid: number | string): Prose {
  return prose`To see the program's output: ${trialCommand(vmid)}`
}
