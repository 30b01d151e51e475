# The seed's boot hook. In the background, it waits for the end of the first boot, and reports how that went.
#
# Arguments: none
# Variables: STATUS_FILE, STATUS_PART, STATUS_PREFIX, STATUS_REPEAT_SECONDS
# Needs: find-skipped-part.sh, and the function "finish", which sets the status after a success
# Output: a status line and any details in STATUS_FILE, and only that line on the first serial port
# Runs: in a VM, early in every boot with the seed image, as root

result=/run/cloud-init/result.json
saved_errors=/var/lib/cloud/instance/homelab-errors.json
# A later reboot, such as one for the coming night, is not part of the first boot.
max_reboot_delay_seconds=600

# The details can quote secrets, so they never reach the console.
print_status() {
  head -n 1 "$STATUS_FILE" >/dev/ttyS0
}

set_status() {
  status=$1 details=$2
  printf '%s%s\n%s\n' "$STATUS_PREFIX" "$status" "$details" >/run/cloud-init/homelab.tmp
  mv /run/cloud-init/homelab.tmp "$STATUS_FILE"
}

repeat_status() {
  while grep -q "filename=\"$STATUS_PART\"" "$(findfs LABEL=cidata)"; do
    print_status
    sleep "$STATUS_REPEAT_SECONDS"
  done
}

# cloud-init forgets its errors at a reboot. Only those of modules count, because the reboot may kill cloud-init itself.
save_errors() {
  for file in "$result" /run/cloud-init/status.json; do
    if grep -q "^ *\"('" "$file"; then
      cp "$file" "$saved_errors"
      return
    fi
  done
}

# The checks follow the steps of a reboot, so that it cannot pass between two of them.
may_reboot() {
  # For power_state, a fork of cloud-init calls shutdown after the result was written.
  cat /proc/[0-9]*/cmdline | tr '\0' ' ' | grep -Eq 'bin/cloud-init (modules|--all-stages)' && return
  [ -d /run/systemd/system ] || return
  if grep -q MODE=reboot /run/systemd/shutdown/scheduled; then
    due_usec=$(sed -n 's/^USEC=//p' /run/systemd/shutdown/scheduled)
    [ $((due_usec / 1000000 - $(date +%s))) -le "$max_reboot_delay_seconds" ] && return
  fi
  login=org.freedesktop.login1
  busctl get-property "$login" /org/freedesktop/login1 "$login.Manager" PreparingForShutdown | grep -q true && return
  ! systemctl is-system-running | grep -Eq 'starting|running|degraded'
}

await_end() {
  trap 'save_errors; exit' TERM
  while [ ! -e "$result" ] || may_reboot; do
    save_errors
    sleep 2
  done
}

report_end() {
  await_end
  if ! grep -qF '"errors": []' "$result"; then
    set_status failed "$(cat "$result")"
  elif [ -e "$saved_errors" ]; then
    set_status failed "$(cat "$saved_errors")"
  elif has_skipped_part /var/log/cloud-init.log; then
    set_status skipped
  else
    finish
  fi
  print_status
}

[ -e "$STATUS_FILE" ] && exit
set_status running
exec </dev/null >/dev/null 2>&1
trap '' HUP
repeat_status &
report_end &
