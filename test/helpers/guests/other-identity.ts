const meta = 'uid=anotherguest22222222'

/** Options that make a simulated VM another one with the same VMID and name. */
export const OTHER_VM = {meta, smbios1: 'uuid=11111111-2222-4333-8444-555555555555'}

/** The same for a container, which has no UUID. */
export const OTHER_CONTAINER = {meta, net0: 'name=eth0,bridge=vmbr0,hwaddr=BC:24:11:99:99:99,type=veth'}
