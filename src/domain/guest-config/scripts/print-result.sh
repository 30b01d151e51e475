# Prints the result of cloud-init, which appears only after its last step. "cloud-init status" reports the first error
# while later steps still run. SELinux may deny the agent access to the folder.
#
# Arguments: none
# Variables: EXIT_NO_CLOUD_INIT, EXIT_RUNNING, STATUS_FILE
# Output: result.json. In a boot with a seed image it is STATUS_FILE instead, which also covers a pending reboot.
# Runs: in a VM through its guest agent, as root

case $(LC_ALL=C ls /run/cloud-init/ 2>&1) in
  *homelab-status*)
    status=$(cat "$STATUS_FILE") || exit 1
    case $status in
      *'boot: running') exit "$EXIT_RUNNING" ;;
      *) printf '%s\n' "$status" ;;
    esac
    ;;
  *result.json*) cat /run/cloud-init/result.json ;;
  *'No such file'* | *disabled*) exit "$EXIT_NO_CLOUD_INIT" ;;
  *'Permission denied'*) exit 1 ;;
  *) exit "$EXIT_RUNNING" ;;
esac
