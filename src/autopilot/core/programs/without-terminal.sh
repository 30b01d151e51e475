# Runs a program without a controlling terminal, through which it could type commands into the user's shell.
#
# Arguments: the program and its arguments
# Output: that of the program
# Runs: on the host of a service, as its login, which is often root

if ! (exec </dev/tty) 2>/dev/null; then
  exec "$@"
fi

# With setsid, the program also leaves the process group, so only the autopilot can end it.
if ! command -v perl >/dev/null; then
  exec setsid "$@"
fi

# 0x5422 is TIOCNOTTY. The program stays in the process group, so Ctrl-C and a kill of that group still reach it.
# shellcheck disable=SC2016 # Perl expands this.
exec perl -e '
  open(my $terminal, "<", "/dev/tty") or die "cannot open the terminal: $!";
  ioctl($terminal, 0x5422, 0) or unshift(@ARGV, "setsid");
  exec(@ARGV) or die "cannot run the program: $!";
' -- "$@"
