type Config = Readonly<Record<string, unknown>>

const SEED_DRIVE = /^([\w.-]+:iso\/homelab-seed-(\d+)-[\da-f]+\.iso)(?:,|$)/

/** The file name of a VM's seed image. The SMBIOS UUID separates VMs of two clusters that share a storage. */
export function seedFileName(vmid: number, config: Config): string {
  const unique = /uuid=([\da-f]{8})/.exec(String(config['smbios1']))?.[1] ?? '0'
  return `homelab-seed-${vmid}-${unique}.iso`
}

/** The drive that holds a seed image, and the VMID that the image was written for. */
export function attachedSeed(config: Config): {key: string; volume: string; vmid: number} | undefined {
  for (const key of Object.keys(config).filter((name) => /^(?:ide|sata|scsi)\d+$/.test(name))) {
    const [, volume, vmid] = SEED_DRIVE.exec(String(config[key])) ?? []
    if (volume !== undefined) return {key, volume, vmid: Number(vmid)}
  }

  return undefined
}
