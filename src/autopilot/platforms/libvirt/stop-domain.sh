# Shuts down a VM, and waits up to five minutes for it.
#
# Arguments: the name of the VM
# Output: that of virsh
# Runs: on a libvirt host, as its login, which is often root

domain=$1
seconds=0

while true; do
  state=$(virsh domstate --domain "$domain") || exit
  [ "$state" != 'shut off' ] || exit 0
  if [ "$seconds" -ge 300 ]; then
    echo 'it has not shut down within 5 minutes' >&2
    exit 1
  fi

  # A guest that is still booting ignores the request, so it is repeated. Only the first one must be accepted.
  if [ $((seconds % 30)) = 0 ]; then
    virsh shutdown --domain "$domain" || [ "$seconds" != 0 ] || exit 1
  fi
  sleep 1
  seconds=$((seconds + 1))
done
