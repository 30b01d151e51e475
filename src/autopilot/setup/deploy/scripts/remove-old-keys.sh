# Defines "remove_old_keys COMMENT LINE". It removes the lines with that comment from ./authorized_keys, except LINE.
# If the file cannot be read, it is left unchanged.
#
# Arguments: none
# Output: none
# Runs: on a node or a host that the autopilot logs in to, as the SSH user, which is often root

# select_lines IS_OLD: prints the old lines for 1, and the others for 0.
select_lines() {
  LINE=$current awk -v comment="$key_comment" -v wanted="$1" \
    '($NF == comment && $0 != ENVIRON["LINE"]) == wanted' authorized_keys
}

remove_old_keys() {
  key_comment=$1 current=$2
  old=$(select_lines 1) || exit 1
  [ -n "$old" ] || return 0

  kept=$(select_lines 0) || exit 1
  # The file is edited in place, because on Proxmox VE nodes it is a symbolic link.
  cp -p authorized_keys authorized_keys.homelab || exit 1
  printf '%s\n' "$kept" >authorized_keys || exit 1
  rm authorized_keys.homelab || exit 1
}
