/** The lists that Proxmox VE filters silently, with the privileges that together show everything. */
export const FILTERED_LISTS = {
  accounts: [{path: '/access/groups', privilege: 'Sys.Audit'}],
  acl: [{path: '/access', privilege: 'Sys.Audit'}],
  backups: [
    {path: '/storage', privilege: 'Datastore.AllocateSpace'},
    {path: '/vms', privilege: 'VM.Backup'},
  ],
  guests: [{path: '/vms', privilege: 'VM.Audit'}],
  mappings: [{path: '/mapping', privilege: 'Mapping.Audit'}],
  networks: [{path: '/sdn', privilege: 'SDN.Audit'}],
  pools: [{path: '/pool', privilege: 'Pool.Audit'}],
  storages: [{path: '/storage', privilege: 'Datastore.Audit'}],
} as const

export type FilteredList = keyof typeof FILTERED_LISTS
