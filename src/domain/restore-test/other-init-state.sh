# Finds out how far an init system other than systemd has got.
#
# Arguments: none
# Output: "OpenRC" or "init", and "starting" or "running". Nothing for an unknown init system.
# Runs: in a restored container, as root

if [ -d /run/openrc ]; then
  case $(cat /run/openrc/softlevel) in
    '' | sysinit | boot | single | shutdown | reboot) state=starting ;;
    *) state=running ;;
  esac
  # OpenRC keeps this file while it enters a runlevel.
  [ -e /run/openrc/rc.starting ] && state=starting
  echo "OpenRC $state"
elif [ "$(cat /proc/1/comm)" = init ] && [ -e /etc/inittab ]; then
  # The init of sysvinit and BusyBox starts its login prompts when the boot scripts have ended: see inittab(5).
  if grep -qsE '^[0-9]+ [(][a-z]*getty[)] . 1 ' /proc/[0-9]*/stat; then
    echo init running
  else
    echo init starting
  fi
fi
