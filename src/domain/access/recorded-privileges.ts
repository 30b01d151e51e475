/**
 * The privileges that each command needs, found by running it with fewer and fewer of them. Proxmox VE 9 is listed only where it
 * differs. Written by `RECORD=1 npx mocha test/integration/access/command-privileges.test.ts`.
 */
export const RECORDED_PRIVILEGES = {
  '8.4': `
proxmox acl add --create-user --role --user: /access Realm.AllocateUser, /access Sys.Audit, /access User.Modify, /vms Permissions.Modify, /vms VM.Audit
proxmox acl add --role --user: /access Sys.Audit, /vms Permissions.Modify
proxmox acl list: /access Sys.Audit
proxmox acl remove --role --user: /vms Permissions.Modify
proxmox backup audit --columns --max-age: / Sys.Audit, /access Sys.Audit, /mapping Mapping.Audit, /mapping Mapping.Use, /nodes Sys.Audit, /pool Pool.Audit, /sdn SDN.Audit, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Audit, /vms VM.Backup
proxmox backup audit --columns: / Sys.Audit, /access Sys.Audit, /mapping Mapping.Audit, /nodes Sys.Audit, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Audit, /vms VM.Backup
proxmox backup config --jq: /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Audit, /vms VM.Backup
proxmox backup delete --yes: /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Audit, /vms VM.Backup
proxmox backup download: ?
proxmox backup files: /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Backup
proxmox backup list --columns: /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Audit, /vms VM.Backup
proxmox backup notes: /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Backup
proxmox backup protect: /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Audit, /vms VM.Backup
proxmox backup prune --keep-last --storage --yes: /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Audit, /vms VM.Backup
proxmox backup restore --allow-duplicate --as --cores --memory --pool --start --storage --tag --vmid: /nodes Sys.Audit, /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Backup, /vms VM.Config.CPU, /vms VM.Config.Memory, /vms VM.Config.Network, /vms VM.Config.Options, /vms VM.PowerMgmt
proxmox backup restore --as --bridge --keep-network --node --on-boot: /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Backup, /vms VM.Config.Disk, /vms VM.Config.Network, /vms VM.Config.Options
proxmox backup restore --as --memory --storage: /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Backup, /vms VM.Config.Memory, /vms VM.Config.Network, /vms VM.Config.Options
proxmox backup restore --as --no-keep-mounts --start: /nodes Sys.Audit, /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Backup, /vms VM.Config.Disk, /vms VM.Config.Network, /vms VM.Config.Options, /vms VM.PowerMgmt
proxmox backup restore --as --no-keep-network --start --storage: /nodes Sys.Audit, /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Backup, /vms VM.Config.Network, /vms VM.Config.Options, /vms VM.PowerMgmt
proxmox backup restore --as --vmid: /nodes Sys.Audit, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Backup, /vms VM.Config.Options
proxmox backup restore --as: /nodes Sys.Audit, /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Backup, /vms VM.Config.Network, /vms VM.Config.Options
proxmox backup restore --in-place --no-safety-copy --stop --yes: /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Audit, /vms VM.Backup, /vms VM.PowerMgmt
proxmox backup restore --in-place --start --stop --yes: /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Audit, /vms VM.Backup, /vms VM.PowerMgmt
proxmox backup restore --in-place --stop --yes: /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Audit, /vms VM.Backup, /vms VM.Config.Disk, /vms VM.PowerMgmt
proxmox backup restore --in-place --yes: /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Audit, /vms VM.Backup
proxmox backup run --bandwidth --compress --mode --storage: / Sys.Modify, /storage Datastore.AllocateSpace, /vms VM.Audit, /vms VM.Backup
proxmox backup run --storage: /storage Datastore.AllocateSpace, /vms VM.Audit, /vms VM.Backup
proxmox backup show: /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Audit, /vms VM.Backup
proxmox backup test --boot-timeout --yes: /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Backup, /vms VM.Config.HWType, /vms VM.Config.Network, /vms VM.Config.Options, /vms VM.Monitor, /vms VM.PowerMgmt
proxmox backup test --exec --yes: / Sys.Audit, /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Backup, /vms VM.Config.Disk, /vms VM.Config.Network, /vms VM.Config.Options, /vms VM.PowerMgmt
proxmox backup upload: ?
proxmox cluster log: ?
proxmox cluster options: / Sys.Audit, /vms VM.Audit
proxmox cluster resources --type: /storage Datastore.Audit
proxmox cluster shutdown: ?
proxmox cluster start: ?
proxmox cluster status: / Sys.Audit, /nodes Sys.Audit, /storage Datastore.Audit
proxmox firewall alias create --address: / Sys.Audit, / Sys.Modify
proxmox firewall alias delete --guest --yes: /vms VM.Audit, /vms VM.Config.Network
proxmox firewall alias list: / Sys.Audit
proxmox firewall alias set --comment: / Sys.Audit, / Sys.Modify
proxmox firewall alias show --guest: /vms VM.Audit
proxmox firewall allow --enable --from --yes: / Sys.Audit, / Sys.Modify, /sdn SDN.Use, /vms VM.Audit, /vms VM.Config.Network
proxmox firewall allow: / Sys.Audit, /vms VM.Audit, /vms VM.Config.Network
proxmox firewall group create --comment: / Sys.Modify
proxmox firewall group delete --yes: / Sys.Audit, / Sys.Modify
proxmox firewall group list:
proxmox firewall ipset add --guest: /vms VM.Audit, /vms VM.Config.Network
proxmox firewall ipset create --guest: /vms VM.Audit, /vms VM.Config.Network
proxmox firewall ipset delete --guest --yes: /vms VM.Audit, /vms VM.Config.Network
proxmox firewall ipset list: / Sys.Audit
proxmox firewall ipset remove --guest --yes: /vms VM.Audit, /vms VM.Config.Network
proxmox firewall ipset show --guest: /vms VM.Audit
proxmox firewall log --limit --node: /nodes Sys.Syslog
proxmox firewall options set --enabled --guest --policy-in: /vms VM.Audit, /vms VM.Config.Network
proxmox firewall options set --log-out --node: /nodes Sys.Audit, /nodes Sys.Modify
proxmox firewall options show --guest: /vms VM.Audit
proxmox firewall rule add --action --comment --direction --port --protocol: / Sys.Modify
proxmox firewall rule add --action --direction --node --port --protocol: /nodes Sys.Modify
proxmox firewall rule list --guest: /vms VM.Audit
proxmox firewall rule list: / Sys.Audit
proxmox firewall rule remove --yes: / Sys.Audit, / Sys.Modify
proxmox firewall rule set --no-enabled: / Sys.Audit, / Sys.Modify
proxmox firewall rule show --guest: /vms VM.Audit
proxmox group create --comment: /access Group.Allocate
proxmox group delete --yes: /access Group.Allocate
proxmox group list: /access Sys.Audit
proxmox group set --comment: /access Group.Allocate
proxmox group show: /access Sys.Audit
proxmox ha add --max-restart: / Sys.Audit, / Sys.Console, /vms VM.Audit
proxmox ha list: / Sys.Audit, /vms VM.Audit
proxmox ha remove: / Sys.Audit, / Sys.Console, /vms VM.Audit
proxmox ha rule create --nodes --strict: / Sys.Audit, / Sys.Console, /vms VM.Audit
proxmox ha rule delete: / Sys.Audit, / Sys.Console
proxmox ha rule list: / Sys.Audit, /vms VM.Audit
proxmox ha status: / Sys.Audit
proxmox image download --node --storage: /nodes Sys.AccessNetwork, /storage Datastore.AllocateTemplate, /storage Datastore.Audit
proxmox image list: /storage Datastore.Audit
proxmox image show: ?
proxmox image upload --name --node --storage: / Sys.Audit, /storage Datastore.AllocateTemplate, /storage Datastore.Audit
proxmox inventory: /pool Pool.Audit, /vms VM.Audit, /vms VM.Monitor
proxmox iso delete --node --yes: /storage Datastore.Allocate, /storage Datastore.Audit
proxmox iso download --name --node --storage: /nodes Sys.AccessNetwork, /storage Datastore.AllocateTemplate, /storage Datastore.Audit
proxmox iso list: /storage Datastore.Audit
proxmox iso show --node: /storage Datastore.Audit
proxmox iso upload --size --storage --verify: / Sys.Audit, /storage Datastore.AllocateTemplate, /storage Datastore.Audit
proxmox job create --bandwidth --id --mail-notification --mailto --notes --pool --protected --repeat-missed --schedule --storage: / Sys.Audit, / Sys.Modify, /pool VM.Backup, /storage Datastore.Audit
proxmox job create --fleecing --id --notification-mode --schedule --storage: / Sys.Audit, / Sys.Modify, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Audit
proxmox job create --id --keep --schedule --storage: / Sys.Audit, / Sys.Modify, /storage Datastore.Allocate, /storage Datastore.Audit, /vms VM.Audit
proxmox job create --id --schedule --storage: / Sys.Audit, / Sys.Modify, /storage Datastore.Audit, /vms VM.Audit
proxmox job delete: / Sys.Audit, / Sys.Modify
proxmox job list: / Sys.Audit, /vms VM.Audit
proxmox job next --count --schedule: /nodes Sys.Audit
proxmox job next --count: / Sys.Audit, /nodes Sys.Audit
proxmox job run: / Sys.Audit, / Sys.Modify, /pool Pool.Audit, /storage Datastore.AllocateSpace, /vms VM.Audit, /vms VM.Backup
proxmox job set --add --remove --schedule: / Sys.Audit, / Sys.Modify, /storage Datastore.Audit, /vms VM.Audit
proxmox job set --bandwidth --comment --fleecing --no-protected --notes --repeat-missed: / Sys.Audit, / Sys.Modify, /storage Datastore.AllocateSpace, /storage Datastore.Audit
proxmox job set --compress --keep-last --mode --node --storage: / Sys.Audit, / Sys.Modify, /storage Datastore.Allocate, /storage Datastore.Audit
proxmox job set --pool: / Sys.Audit, / Sys.Modify, /pool VM.Backup, /storage Datastore.Audit
proxmox job show: / Sys.Audit, /vms VM.Audit
proxmox lxc clone --start: /sdn SDN.Use, /storage Datastore.AllocateSpace, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone, /vms VM.PowerMgmt
proxmox lxc clone: /sdn SDN.Use, /storage Datastore.AllocateSpace, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone
proxmox lxc config diff --all-keys: /vms VM.Audit
proxmox lxc config edit --yes: /vms VM.Audit, /vms VM.Config.CPU
proxmox lxc config set cores= hostname=: /vms VM.Audit, /vms VM.Config.CPU, /vms VM.Config.Network
proxmox lxc config set memory=: /vms VM.Audit, /vms VM.Config.Memory
proxmox lxc config show: /vms VM.Audit
proxmox lxc console: ?
proxmox lxc create --cores --disk-size --gateway --ip --memory --nesting --node --on-boot --start --storage --swap --tag: /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Config.CPU, /vms VM.Config.Disk, /vms VM.Config.Memory, /vms VM.Config.Network, /vms VM.Config.Options, /vms VM.PowerMgmt
proxmox lxc create --cores --disk-size --ip --memory --start --storage: /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone, /vms VM.Config.CPU, /vms VM.Config.Disk, /vms VM.Config.Memory, /vms VM.Config.Network, /vms VM.PowerMgmt
proxmox lxc create --description --dns --firewall --ip6 --mac --no-nesting --pool --protection --rootfs --search --startup --vlan --vmid order=: /nodes Sys.Audit, /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Config.Disk, /vms VM.Config.Memory, /vms VM.Config.Network, /vms VM.Config.Options
proxmox lxc create --download --storage --template-storage: /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.AllocateTemplate, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Config.Disk, /vms VM.Config.Memory, /vms VM.Config.Network
proxmox lxc create --linked: /sdn SDN.Use, /storage Datastore.AllocateSpace, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone
proxmox lxc create --net --start --storage --wait-for bridge=: /nodes Sys.Audit, /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Config.Disk, /vms VM.Config.Memory, /vms VM.Config.Network, /vms VM.PowerMgmt
proxmox lxc create --storage: /nodes Sys.Audit, /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Config.Disk, /vms VM.Config.Memory, /vms VM.Config.Network
proxmox lxc delete --force --yes: /vms VM.Allocate, /vms VM.Audit, /vms VM.PowerMgmt
proxmox lxc delete: /vms VM.Allocate, /vms VM.Audit
proxmox lxc disk add --mount: /storage Datastore.AllocateSpace, /vms VM.Audit, /vms VM.Config.Disk
proxmox lxc disk attach --mount: /storage Datastore.Audit, /vms VM.Audit, /vms VM.Config.Disk
proxmox lxc disk detach: /vms VM.Audit, /vms VM.Config.Disk
proxmox lxc disk list: /vms VM.Audit
proxmox lxc disk move: ?
proxmox lxc disk reassign: ?
proxmox lxc disk remove --yes: /vms VM.Audit, /vms VM.Config.Disk, /vms VM.Config.Options
proxmox lxc disk resize: /storage Datastore.AllocateSpace, /vms VM.Audit, /vms VM.Config.Disk
proxmox lxc disk set --acl: /vms VM.Audit, /vms VM.Config.Disk
proxmox lxc exec: / Sys.Audit, /vms VM.Audit
proxmox lxc file pull: / Sys.Audit, /vms VM.Audit
proxmox lxc file push: / Sys.Audit, /vms VM.Audit
proxmox lxc ip: /vms VM.Audit
proxmox lxc list --columns --ips: /vms VM.Audit
proxmox lxc migrate --restart --to: /vms VM.Audit, /vms VM.Migrate
proxmox lxc nic add bridge=: /sdn SDN.Use, /vms VM.Audit, /vms VM.Config.Network
proxmox lxc nic list: /vms VM.Audit
proxmox lxc nic remove: /sdn SDN.Use, /vms VM.Audit, /vms VM.Config.Network
proxmox lxc nic set --gateway --ip: /sdn SDN.Use, /vms VM.Audit, /vms VM.Config.Network
proxmox lxc reboot: /vms VM.Audit, /vms VM.PowerMgmt
proxmox lxc rename: /vms VM.Audit, /vms VM.Config.Network
proxmox lxc resume: ?
proxmox lxc set --cores: /vms VM.Audit, /vms VM.Config.CPU
proxmox lxc set --description: /vms VM.Audit, /vms VM.Config.Options
proxmox lxc set --env-from: /vms VM.Audit, /vms VM.Config.Options
proxmox lxc set --env: /vms VM.Audit, /vms VM.Config.Options
proxmox lxc set --memory: /vms VM.Audit, /vms VM.Config.Memory
proxmox lxc set --name: /vms VM.Audit, /vms VM.Config.Network
proxmox lxc set --on-boot: /vms VM.Audit, /vms VM.Config.Options
proxmox lxc set --protection: /vms VM.Audit, /vms VM.Config.Options
proxmox lxc set --swap: /vms VM.Audit, /vms VM.Config.Memory
proxmox lxc set --tags: /vms VM.Audit, /vms VM.Config.Options
proxmox lxc set --unset-env: /vms VM.Audit, /vms VM.Config.Options
proxmox lxc set cores= hostname=: /vms VM.Audit, /vms VM.Config.CPU, /vms VM.Config.Network
proxmox lxc set memory=: /vms VM.Audit, /vms VM.Config.Memory
proxmox lxc show: /vms VM.Audit
proxmox lxc shutdown --force --grace: /vms VM.Audit, /vms VM.PowerMgmt
proxmox lxc ssh: ?
proxmox lxc start: /vms VM.Audit, /vms VM.PowerMgmt
proxmox lxc stats --all: /vms VM.Audit
proxmox lxc stop --parallel --yes: /vms VM.Audit, /vms VM.PowerMgmt
proxmox lxc suspend: ?
proxmox lxc tag add --yes tag=: /vms VM.Audit, /vms VM.Config.Options
proxmox lxc tag list: /vms VM.Audit
proxmox lxc tag remove: /vms VM.Audit, /vms VM.Config.Options
proxmox lxc tag rename: /vms VM.Audit, /vms VM.Config.Options
proxmox lxc tag set --none: /vms VM.Audit, /vms VM.Config.Options
proxmox lxc template --yes: /vms VM.Allocate, /vms VM.Audit
proxmox lxc unlock: ?
proxmox lxc wait --for: /vms VM.Audit
proxmox mapping dir create --map node=: /mapping Mapping.Modify
proxmox mapping dir delete --yes: /mapping Mapping.Modify
proxmox mapping dir list: /mapping Mapping.Audit
proxmox mapping dir set --map --unset node=: /mapping Mapping.Modify
proxmox mapping dir show: /mapping Mapping.Audit
proxmox mapping pci create: ?
proxmox mapping pci delete --yes: /mapping Mapping.Modify
proxmox mapping pci list: /mapping Mapping.Audit
proxmox mapping pci set --no-mediated --unset: /mapping Mapping.Modify
proxmox mapping pci show: /mapping Mapping.Audit
proxmox mapping usb create --comment --map node=: /mapping Mapping.Modify
proxmox mapping usb delete --yes: /mapping Mapping.Modify
proxmox mapping usb list: /mapping Mapping.Audit
proxmox mapping usb set --unset: /mapping Mapping.Modify
proxmox metric-server create --port --server --type: / Sys.Audit, / Sys.Modify
proxmox metric-server delete --yes: / Sys.Audit, / Sys.Modify
proxmox metric-server list: / Sys.Audit
proxmox metric-server set --no-enabled: / Sys.Audit, / Sys.Modify
proxmox metric-server show: / Sys.Audit
proxmox network apply --node --yes: /nodes Sys.Audit, /nodes Sys.Modify
proxmox network create --node --type --vlan-aware: /nodes Sys.Modify
proxmox network delete --apply --node --yes: /nodes Sys.Audit, /nodes Sys.Modify, /sdn SDN.Audit
proxmox network list --node: /sdn SDN.Audit
proxmox network revert --node --yes: /nodes Sys.Modify
proxmox network set --comment --node: /nodes Sys.Audit, /nodes Sys.Modify, /sdn SDN.Audit
proxmox network show --node: /nodes Sys.Audit, /sdn SDN.Audit
proxmox node certificates:
proxmox node disk list: /nodes Sys.Audit
proxmox node drain --blocked --yes: / Sys.Audit, /vms VM.Audit, /vms VM.PowerMgmt
proxmox node drain: / Sys.Audit, /nodes Sys.Audit, /storage Datastore.Audit, /vms VM.Audit, /vms VM.Migrate
proxmox node list: /nodes Sys.Audit
proxmox node maintenance off: ?
proxmox node maintenance on: ?
proxmox node no-subscription: /nodes Sys.Audit, /nodes Sys.Modify
proxmox node reboot: ?
proxmox node return: ?
proxmox node services --columns: /nodes Sys.Audit
proxmox node show: /nodes Sys.Audit
proxmox node shutdown: ?
proxmox node stats --history: /nodes Sys.Audit
proxmox node subscription: /nodes Sys.Audit
proxmox node syslog --limit: /nodes Sys.Syslog
proxmox node time --jq: /nodes Sys.Audit
proxmox node updates --refresh: /nodes Sys.Modify
proxmox node wake: ?
proxmox notification matcher create --calendar --comment --field --inverted --mode --no-enabled --severity --target: /mapping Mapping.Modify
proxmox notification matcher delete --yes: /mapping Mapping.Modify
proxmox notification matcher list: /mapping Mapping.Audit
proxmox notification matcher set --severity: /mapping Mapping.Modify
proxmox notification matcher show: /mapping Mapping.Audit
proxmox notification subscribe: / Sys.Audit, / Sys.Modify, /mapping Mapping.Modify
proxmox notification target create --to --type: / Sys.Audit, / Sys.Modify, /mapping Mapping.Modify
proxmox notification target delete --yes: /mapping Mapping.Modify
proxmox notification target list: /mapping Mapping.Audit
proxmox notification target set --no-enabled: / Sys.Audit, / Sys.Modify, /mapping Mapping.Modify
proxmox notification target show: /mapping Mapping.Audit
proxmox notification target test: ?
proxmox placement explain: /nodes Sys.Audit, /vms VM.Audit
proxmox pool add --storage: /pool Pool.Allocate, /pool Pool.Audit, /storage Permissions.Modify, /vms Permissions.Modify, /vms VM.Audit
proxmox pool create --comment: /pool Pool.Allocate
proxmox pool delete --yes: /pool Pool.Allocate, /pool Pool.Audit
proxmox pool list: /pool Pool.Audit
proxmox pool remove --storage: /pool Pool.Allocate, /pool Pool.Audit, /storage Permissions.Modify, /vms Permissions.Modify, /vms VM.Audit
proxmox pool remove: /pool Pool.Allocate, /pool Pool.Audit, /vms Permissions.Modify, /vms VM.Audit
proxmox pool set --comment: /pool Pool.Allocate, /pool Pool.Audit
proxmox pool show: /pool Pool.Audit, /vms VM.Audit
proxmox realm create --base-dn --server --type --user-attribute dc=: /access Realm.Allocate
proxmox realm delete --yes: /access Realm.Allocate
proxmox realm list:
proxmox realm set --comment: /access Realm.Allocate
proxmox realm show: /access Sys.Audit
proxmox realm sync: ?
proxmox replication create: ?
proxmox replication list: ?
proxmox role create --privileges: /access Sys.Modify
proxmox role delete --yes: /access Sys.Modify
proxmox role list --columns --sort:
proxmox role set --privileges: /access Sys.Modify
proxmox role show:
proxmox sdn apply --yes: /sdn SDN.Allocate
proxmox sdn subnet create --gateway: /sdn SDN.Allocate
proxmox sdn subnet delete --yes: /sdn SDN.Allocate
proxmox sdn subnet list: /sdn SDN.Audit
proxmox sdn subnet set --gateway --no-snat --unset: /sdn SDN.Allocate
proxmox sdn subnet show: /sdn SDN.Audit
proxmox sdn vnet create --tag --zone: /sdn SDN.Allocate
proxmox sdn vnet delete --yes: /sdn SDN.Allocate
proxmox sdn vnet list: /sdn SDN.Audit
proxmox sdn vnet set --apply --tag: /sdn SDN.Allocate
proxmox sdn vnet show: /sdn SDN.Audit
proxmox sdn zone create --bridge --type: /sdn SDN.Allocate
proxmox sdn zone delete --apply --yes: /sdn SDN.Allocate
proxmox sdn zone list: /sdn SDN.Audit
proxmox sdn zone set --nodes --unset: /sdn SDN.Allocate
proxmox sdn zone show: /sdn SDN.Allocate
proxmox snapshot create: /vms VM.Audit, /vms VM.Snapshot
proxmox snapshot delete: /vms VM.Audit, /vms VM.Snapshot
proxmox snapshot diff: /vms VM.Audit
proxmox snapshot list: /vms VM.Audit
proxmox snapshot prune --keep: /vms VM.Audit, /vms VM.Snapshot
proxmox snapshot rollback --start --yes: /vms VM.Audit, /vms VM.PowerMgmt, /vms VM.Snapshot
proxmox snapshot rollback --yes: /vms VM.Audit, /vms VM.Snapshot
proxmox snapshot show: /vms VM.Audit
proxmox ssh-config --user: /vms VM.Audit, /vms VM.Monitor
proxmox storage add btrfs --path: /storage Datastore.Allocate, /storage Datastore.Audit
proxmox storage add cephfs --monhost: /storage Datastore.Allocate, /storage Datastore.Audit
proxmox storage add cifs --password-stdin --server --share --username: /storage Datastore.Allocate, /storage Datastore.Audit
proxmox storage add dir --content --path: /storage Datastore.Allocate, /storage Datastore.Audit
proxmox storage add esxi --password-stdin --server --skip-cert-verification --username: /storage Datastore.Allocate, /storage Datastore.Audit
proxmox storage add iscsi --portal --target: /storage Datastore.Allocate, /storage Datastore.Audit
proxmox storage add lvm: ?
proxmox storage add lvmthin: ?
proxmox storage add nfs --content --export --options --server vers=: /storage Datastore.Allocate, /storage Datastore.Audit
proxmox storage add pbs --datastore --password-stdin --server --trusted-certificate --username: /storage Datastore.Allocate, /storage Datastore.Audit
proxmox storage add rbd --keyring-file --monhost --pool: /storage Datastore.Allocate, /storage Datastore.Audit
proxmox storage add zfspool: ?
proxmox storage content: /storage Datastore.Audit, /vms VM.Audit, /vms VM.Config.Disk
proxmox storage delete --force --yes: /storage Datastore.Allocate, /storage Datastore.Audit
proxmox storage disable: /storage Datastore.Allocate, /storage Datastore.Audit
proxmox storage drain --exclude --node --to --yes: /storage Datastore.AllocateSpace, /vms VM.Audit, /vms VM.Config.Disk
proxmox storage drain --node --shutdown --to --yes: /storage Datastore.AllocateSpace, /vms VM.Audit, /vms VM.Config.Disk, /vms VM.PowerMgmt
proxmox storage enable: /storage Datastore.Allocate, /storage Datastore.Audit
proxmox storage list: /storage Datastore.Audit
proxmox storage remove --force: / Sys.Audit, /storage Datastore.Allocate, /storage Datastore.Audit
proxmox storage set --password-stdin: /storage Datastore.Allocate, /storage Datastore.Audit
proxmox storage show: /storage Datastore.Audit
proxmox storage usage: /storage Datastore.Audit, /vms VM.Config.Disk
proxmox task list --columns --guest --sort: /vms VM.Audit
proxmox task list --columns:
proxmox task log:
proxmox task show: /vms VM.Audit
proxmox task stop: ?
proxmox task wait:
proxmox task why: /vms VM.Audit
proxmox template available:
proxmox template build --nodes: /nodes Sys.AccessNetwork, /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.AllocateTemplate, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Config.CPU, /vms VM.Config.Disk, /vms VM.Config.HWType, /vms VM.Config.Memory, /vms VM.Config.Network, /vms VM.Config.Options
proxmox template catalog --columns:
proxmox template delete --node --yes: /storage Datastore.Allocate, /storage Datastore.Audit
proxmox template download --storage: /storage Datastore.AllocateTemplate, /storage Datastore.Audit
proxmox template files --node: /storage Datastore.Audit
proxmox template list --columns: /vms VM.Audit
proxmox template refresh: ?
proxmox template upload --name --storage: / Sys.Audit, /storage Datastore.AllocateTemplate, /storage Datastore.Audit
proxmox token create --comment: /access User.Modify
proxmox token delete --yes: /access User.Modify
proxmox token list: /access Sys.Audit
proxmox token set --comment: /access User.Modify
proxmox token show: /access User.Modify
proxmox user create --comment --email: /access Realm.AllocateUser, /access User.Modify
proxmox user delete --yes: /access Realm.AllocateUser, /access User.Modify
proxmox user list: /access Sys.Audit
proxmox user password: ?
proxmox user set --no-enabled --unset: /access User.Modify
proxmox user show: /access Sys.Audit
proxmox vm agent fsfreeze freeze: /vms VM.Audit, /vms VM.Monitor
proxmox vm agent fsfreeze status: /vms VM.Audit, /vms VM.Monitor
proxmox vm agent fsfreeze thaw: /vms VM.Audit, /vms VM.Monitor
proxmox vm agent fsinfo: /vms VM.Audit, /vms VM.Monitor
proxmox vm agent fstrim: /vms VM.Audit, /vms VM.Monitor
proxmox vm agent hostname: /vms VM.Audit, /vms VM.Monitor
proxmox vm agent info: /vms VM.Audit, /vms VM.Monitor
proxmox vm agent osinfo: /vms VM.Audit, /vms VM.Monitor
proxmox vm agent ping: /vms VM.Audit, /vms VM.Monitor
proxmox vm agent shutdown: /vms VM.Audit, /vms VM.Monitor
proxmox vm agent time: ?
proxmox vm agent timezone: /vms VM.Audit, /vms VM.Monitor
proxmox vm agent users: ?
proxmox vm agent vcpus: /vms VM.Audit, /vms VM.Monitor
proxmox vm clone --start: /sdn SDN.Use, /storage Datastore.AllocateSpace, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone, /vms VM.PowerMgmt
proxmox vm clone: /sdn SDN.Use, /storage Datastore.AllocateSpace, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone
proxmox vm cloudinit dump: /vms VM.Audit
proxmox vm cloudinit regenerate: /vms VM.Audit, /vms VM.Config.Cloudinit
proxmox vm cloudinit set --dns --gateway --ip --search --user: /vms VM.Audit, /vms VM.Config.Cloudinit
proxmox vm cloudinit show: /vms VM.Audit
proxmox vm config diff: /vms VM.Audit
proxmox vm config edit --yes: /vms VM.Audit, /vms VM.Config.CPU
proxmox vm config set --revert: /vms VM.Audit, /vms VM.Config.Disk
proxmox vm config set cores=: /vms VM.Audit, /vms VM.Config.CPU
proxmox vm config set ide1=: /vms VM.Audit, /vms VM.Config.CDROM
proxmox vm config set ide2=: /storage Datastore.Audit, /vms VM.Audit, /vms VM.Config.CDROM
proxmox vm config set memory=: /vms VM.Audit, /vms VM.Config.Memory
proxmox vm config set net0=: /sdn SDN.Use, /vms VM.Audit, /vms VM.Config.Network
proxmox vm config set protection=: /vms VM.Audit, /vms VM.Config.Options
proxmox vm config set scsi0=: /storage Datastore.AllocateSpace, /vms VM.Audit, /vms VM.Config.Disk
proxmox vm config set startup=: / Sys.Modify, /vms VM.Audit, /vms VM.Config.Options
proxmox vm config show: /vms VM.Audit
proxmox vm console: ?
proxmox vm create --allow-duplicate --count --parallel --start: /nodes Sys.Audit, /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone, /vms VM.PowerMgmt
proxmox vm create --balloon --cpu --numa --protection --sockets --startup --vmid order=: / Sys.Modify, /nodes Sys.Audit, /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone, /vms VM.Config.CPU, /vms VM.Config.Memory, /vms VM.Config.Options
proxmox vm create --cores --description --disk-size --memory --node --on-boot --pool --start --tag: /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone, /vms VM.Config.CPU, /vms VM.Config.Disk, /vms VM.Config.Memory, /vms VM.Config.Options, /vms VM.PowerMgmt
proxmox vm create --cores: /nodes Sys.Audit, /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone, /vms VM.Config.CPU, /vms VM.Config.Memory, /vms VM.Config.Options
proxmox vm create --disk --disk-size --set hotplug=: /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone, /vms VM.Config.Disk, /vms VM.Config.HWType
proxmox vm create --dns --gateway --ip --linked --search --user: /sdn SDN.Use, /storage Datastore.AllocateSpace, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone, /vms VM.Config.Cloudinit
proxmox vm create --empty --storage --user: /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Config.CPU, /vms VM.Config.Disk, /vms VM.Config.HWType, /vms VM.Config.Memory, /vms VM.Config.Network, /vms VM.Config.Options
proxmox vm create --empty --storage: /nodes Sys.Audit, /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Config.CPU, /vms VM.Config.Disk, /vms VM.Config.HWType, /vms VM.Config.Memory, /vms VM.Config.Network, /vms VM.Config.Options
proxmox vm create --image --storage: /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone, /vms VM.Config.CPU, /vms VM.Config.Disk, /vms VM.Config.HWType, /vms VM.Config.Memory, /vms VM.Config.Network, /vms VM.Config.Options
proxmox vm create --iso --start --storage: /nodes Sys.Audit, /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Config.CDROM, /vms VM.Config.CPU, /vms VM.Config.Disk, /vms VM.Config.HWType, /vms VM.Config.Memory, /vms VM.Config.Network, /vms VM.Config.Options, /vms VM.PowerMgmt
proxmox vm create --memory: /nodes Sys.Audit, /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone, /vms VM.Config.Memory
proxmox vm create --node --start --wait-for: /sdn SDN.Use, /storage Datastore.AllocateSpace, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone, /vms VM.Monitor, /vms VM.PowerMgmt
proxmox vm create --tag: /nodes Sys.Audit, /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone, /vms VM.Config.Options
proxmox vm create: /nodes Sys.Audit, /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone
proxmox vm delete --force --purge --yes: /vms VM.Allocate, /vms VM.Audit, /vms VM.PowerMgmt
proxmox vm delete --yes: /vms VM.Allocate, /vms VM.Audit
proxmox vm disk add: /storage Datastore.AllocateSpace, /vms VM.Audit, /vms VM.Config.Disk
proxmox vm disk attach --slot: /storage Datastore.Audit, /vms VM.Audit, /vms VM.Config.Disk
proxmox vm disk attach: /storage Datastore.Audit, /vms VM.Audit, /vms VM.Config.CDROM
proxmox vm disk detach: /vms VM.Audit, /vms VM.Config.Disk
proxmox vm disk import --storage: /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Audit, /vms VM.Clone, /vms VM.Config.Disk
proxmox vm disk list: /vms VM.Audit
proxmox vm disk move: /storage Datastore.AllocateSpace, /vms VM.Audit, /vms VM.Config.Disk
proxmox vm disk reassign: /storage Datastore.AllocateSpace, /vms VM.Audit, /vms VM.Config.Disk
proxmox vm disk remove --yes: /vms VM.Audit, /vms VM.Config.Disk
proxmox vm disk resize: /storage Datastore.AllocateSpace, /vms VM.Audit, /vms VM.Config.Disk
proxmox vm disk set --discard --no-backup --ssd: /vms VM.Audit, /vms VM.Config.Disk
proxmox vm exec: /vms VM.Audit, /vms VM.Monitor
proxmox vm file pull: /vms VM.Audit, /vms VM.Monitor
proxmox vm file push: /vms VM.Audit, /vms VM.Monitor
proxmox vm import --bridge --name --quiet --start --storage --unique --yes: /nodes Sys.Audit, /sdn SDN.Use, /storage Datastore.Allocate, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Config.CDROM, /vms VM.Config.CPU, /vms VM.Config.Disk, /vms VM.Config.HWType, /vms VM.Config.Memory, /vms VM.Config.Network, /vms VM.Config.Options, /vms VM.PowerMgmt
proxmox vm import --bridge --storage --yes: /nodes Sys.Audit, /sdn SDN.Use, /storage Datastore.Allocate, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Config.CDROM, /vms VM.Config.CPU, /vms VM.Config.Disk, /vms VM.Config.HWType, /vms VM.Config.Memory, /vms VM.Config.Network, /vms VM.Config.Options
proxmox vm ip --cidr: /vms VM.Audit, /vms VM.Monitor
proxmox vm list --columns --ips: /vms VM.Audit, /vms VM.Monitor
proxmox vm list --columns: /vms VM.Audit
proxmox vm migrate --target-storage --to --with-local-disks: /storage Datastore.AllocateSpace, /vms VM.Audit, /vms VM.Config.Disk, /vms VM.Migrate
proxmox vm migrate --to --with-local-disks: /vms VM.Audit, /vms VM.Migrate
proxmox vm migrate: /nodes Sys.Audit, /storage Datastore.Audit, /vms VM.Audit, /vms VM.Migrate
proxmox vm nic add bridge=: /sdn SDN.Use, /vms VM.Audit, /vms VM.Config.Network
proxmox vm nic list: /vms VM.Audit
proxmox vm nic remove: /vms VM.Audit, /vms VM.Config.Network
proxmox vm nic set --link-down --rate --vlan: /sdn SDN.Use, /vms VM.Audit, /vms VM.Config.Network
proxmox vm reboot: /vms VM.Audit, /vms VM.PowerMgmt
proxmox vm rename --allow-duplicate: /vms VM.Audit, /vms VM.Config.Options
proxmox vm reset: /vms VM.Audit, /vms VM.PowerMgmt
proxmox vm resume: /vms VM.Audit, /vms VM.PowerMgmt
proxmox vm screenshot --force --to: /vms VM.Audit, /vms VM.Console
proxmox vm set --cores: /vms VM.Audit, /vms VM.Config.CPU
proxmox vm set --description: /vms VM.Audit, /vms VM.Config.Options
proxmox vm set --memory: /vms VM.Audit, /vms VM.Config.Memory
proxmox vm set --name: /vms VM.Audit, /vms VM.Config.Options
proxmox vm set --on-boot: /vms VM.Audit, /vms VM.Config.Options
proxmox vm set --protection: /vms VM.Audit, /vms VM.Config.Options
proxmox vm set --revert: /vms VM.Audit, /vms VM.Config.Disk
proxmox vm set --tags: /vms VM.Audit, /vms VM.Config.Options
proxmox vm set cores=: /vms VM.Audit, /vms VM.Config.CPU
proxmox vm set ide1=: /vms VM.Audit, /vms VM.Config.CDROM
proxmox vm set ide2=: /storage Datastore.Audit, /vms VM.Audit, /vms VM.Config.CDROM
proxmox vm set memory=: /vms VM.Audit, /vms VM.Config.Memory
proxmox vm set net0=: /sdn SDN.Use, /vms VM.Audit, /vms VM.Config.Network
proxmox vm set protection=: /vms VM.Audit, /vms VM.Config.Options
proxmox vm set scsi0=: /storage Datastore.AllocateSpace, /vms VM.Audit, /vms VM.Config.Disk
proxmox vm set startup=: / Sys.Modify, /vms VM.Audit, /vms VM.Config.Options
proxmox vm show: /vms VM.Audit, /vms VM.Monitor
proxmox vm shutdown --all --yes: /vms VM.Audit, /vms VM.PowerMgmt
proxmox vm ssh --user: /vms VM.Audit, /vms VM.Monitor
proxmox vm start --wait-for: /vms VM.Audit, /vms VM.Monitor, /vms VM.PowerMgmt
proxmox vm start: /vms VM.Audit, /vms VM.PowerMgmt
proxmox vm stats: /vms VM.Audit
proxmox vm stop --yes: /vms VM.Audit, /vms VM.PowerMgmt
proxmox vm suspend: /vms VM.Audit, /vms VM.PowerMgmt
proxmox vm tag add: /vms VM.Audit, /vms VM.Config.Options
proxmox vm tag list: /vms VM.Audit
proxmox vm tag remove: /vms VM.Audit, /vms VM.Config.Options
proxmox vm tag rename: /vms VM.Audit, /vms VM.Config.Options
proxmox vm tag set: /vms VM.Audit, /vms VM.Config.Options
proxmox vm template --yes: /vms VM.Allocate, /vms VM.Audit
proxmox vm unlock: ?
proxmox vm wait --for tag=: /vms VM.Audit
proxmox vm wait --for: /vms VM.Audit, /vms VM.Monitor
top --jq: /nodes Sys.Audit, /storage Datastore.Audit, /vms VM.Audit
`,
  '9.2': `
proxmox backup test --boot-timeout --yes: /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Backup, /vms VM.Config.HWType, /vms VM.Config.Network, /vms VM.Config.Options, /vms VM.GuestAgent.Audit, /vms VM.PowerMgmt
proxmox backup test --exec --yes: /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Backup, /vms VM.Config.Disk, /vms VM.Config.Network, /vms VM.Config.Options, /vms VM.Console, /vms VM.PowerMgmt
proxmox inventory: /pool Pool.Audit, /vms VM.Audit, /vms VM.GuestAgent.Audit
proxmox replication create: ?
proxmox replication list: ?
proxmox ssh-config --user: /vms VM.Audit, /vms VM.GuestAgent.Audit
proxmox vm agent fsfreeze freeze: /vms VM.Audit, /vms VM.GuestAgent.FileSystemMgmt
proxmox vm agent fsfreeze status: /vms VM.Audit, /vms VM.GuestAgent.Audit
proxmox vm agent fsfreeze thaw: /vms VM.Audit, /vms VM.GuestAgent.FileSystemMgmt
proxmox vm agent fsinfo: /vms VM.Audit, /vms VM.GuestAgent.Audit
proxmox vm agent fstrim: /vms VM.Audit, /vms VM.GuestAgent.FileSystemMgmt
proxmox vm agent hostname: /vms VM.Audit, /vms VM.GuestAgent.Audit
proxmox vm agent info: /vms VM.Audit, /vms VM.GuestAgent.Audit
proxmox vm agent osinfo: /vms VM.Audit, /vms VM.GuestAgent.Audit
proxmox vm agent ping: /vms VM.Audit, /vms VM.GuestAgent.Audit
proxmox vm agent shutdown: ?
proxmox vm agent timezone: /vms VM.Audit, /vms VM.GuestAgent.Audit
proxmox vm agent vcpus: /vms VM.Audit, /vms VM.GuestAgent.Audit
proxmox vm create --allow-duplicate --count --parallel --start: /nodes Sys.Audit, /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone, /vms VM.PowerMgmt
proxmox vm create --allow-duplicate --ip: /sdn SDN.Use, /storage Datastore.AllocateSpace, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone, /vms VM.Config.Cloudinit
proxmox vm create --balloon --boot --cores --disk-size --empty --firmware --machine --no-secure-boot --os-type --scsihw --serial --sockets --storage --vga: /nodes Sys.Audit, /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Config.CPU, /vms VM.Config.Disk, /vms VM.Config.HWType, /vms VM.Config.Memory, /vms VM.Config.Network, /vms VM.Config.Options
proxmox vm create --balloon --cpu --numa --protection --sockets --startup --vmid order=: / Sys.Modify, /nodes Sys.Audit, /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone, /vms VM.Config.CPU, /vms VM.Config.Memory, /vms VM.Config.Options
proxmox vm create --cores --description --disk-size --memory --node --on-boot --pool --start --tag: /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone, /vms VM.Config.CPU, /vms VM.Config.Disk, /vms VM.Config.Memory, /vms VM.Config.Options, /vms VM.PowerMgmt
proxmox vm create --cores --empty --set --storage cores=: /nodes Sys.Audit, /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Config.CPU, /vms VM.Config.Disk, /vms VM.Config.HWType, /vms VM.Config.Memory, /vms VM.Config.Network, /vms VM.Config.Options
proxmox vm create --cores: /nodes Sys.Audit, /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone, /vms VM.Config.CPU, /vms VM.Config.Memory, /vms VM.Config.Options
proxmox vm create --count --parallel --start --wait-for: /nodes Sys.Audit, /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone, /vms VM.PowerMgmt
proxmox vm create --count --parallel: /nodes Sys.Audit, /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone
proxmox vm create --count --vmid: /nodes Sys.Audit, /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone
proxmox vm create --disk --disk-size --set hotplug=: /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone, /vms VM.Config.Disk, /vms VM.Config.HWType
proxmox vm create --dns --gateway --ip --linked --search --user: /sdn SDN.Use, /storage Datastore.AllocateSpace, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone, /vms VM.Config.Cloudinit
proxmox vm create --empty --ip --set --storage --user description=: /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Config.CPU, /vms VM.Config.Disk, /vms VM.Config.HWType, /vms VM.Config.Memory, /vms VM.Config.Network, /vms VM.Config.Options
proxmox vm create --image --storage: /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone, /vms VM.Config.CPU, /vms VM.Config.Disk, /vms VM.Config.HWType, /vms VM.Config.Memory, /vms VM.Config.Network, /vms VM.Config.Options
proxmox vm create --iso --start --storage: /nodes Sys.Audit, /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Config.CDROM, /vms VM.Config.CPU, /vms VM.Config.Disk, /vms VM.Config.HWType, /vms VM.Config.Memory, /vms VM.Config.Network, /vms VM.Config.Options, /vms VM.PowerMgmt
proxmox vm create --linked --node: /nodes Sys.Audit, /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone
proxmox vm create --node --start --wait-for: /sdn SDN.Use, /storage Datastore.AllocateSpace, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone, /vms VM.GuestAgent.Audit, /vms VM.PowerMgmt
proxmox vm create --start: /nodes Sys.Audit, /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone, /vms VM.PowerMgmt
proxmox vm create --tag: /nodes Sys.Audit, /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone, /vms VM.Config.Options
proxmox vm create: /nodes Sys.Audit, /sdn SDN.Use, /storage Datastore.AllocateSpace, /storage Datastore.Audit, /vms VM.Allocate, /vms VM.Audit, /vms VM.Clone
proxmox vm exec: /vms VM.Audit, /vms VM.GuestAgent.Unrestricted
proxmox vm file pull: /vms VM.Audit, /vms VM.GuestAgent.FileRead
proxmox vm file push: /vms VM.Audit, /vms VM.GuestAgent.FileWrite
proxmox vm ip: /vms VM.Audit, /vms VM.GuestAgent.Audit
proxmox vm list --ips vmid=: /vms VM.Audit, /vms VM.GuestAgent.Audit
proxmox vm list: /vms VM.Audit
proxmox vm show: /vms VM.Audit, /vms VM.GuestAgent.Audit
proxmox vm ssh: ?
proxmox vm start --wait-for: /vms VM.Audit, /vms VM.GuestAgent.Audit, /vms VM.PowerMgmt
proxmox vm start: /vms VM.Audit, /vms VM.PowerMgmt
proxmox vm wait --any --for: /vms VM.Audit
proxmox vm wait --for tag=: /vms VM.Audit
proxmox vm wait --for: /vms VM.Audit, /vms VM.GuestAgent.Audit
`,
}
