# Aborts a user's command if a command inside $(...) fails, which "set -e" can miss. It ignores harmless failures.
#
# Arguments: none
# Environment: BASH_COMMAND, BASH_EXECUTION_STRING, BASH_SUBSHELL, PIPESTATUS
# Output: the failed command, on standard error
# Runs: in bash with "set -E", in front of the user's command
# shellcheck shell=bash

# $1: the number of commands in the failed pipeline, $2: the exit code of its first command
watch() {
  # The subject is: DEPTH COMMANDS EXIT-CODE LAST-COMMAND
  case "$BASH_SUBSHELL $1 $2 $BASH_COMMAND" in
    # This is no subshell, so "set -e" handles it.
    '0 '*) return 0 ;;
    # ls has found no files.
    *' 1 '?' ls '*) return 0 ;;
    # The user has silenced the errors, and so expects them.
    *'2> /dev/null'*) return 0 ;;
    # grep has found no match.
    *' 1 1 '*'grep '*) return 0 ;;
    # A test is false.
    *' 1 1 [ '*) return 0 ;;
    # pidof has found no process.
    *' 1 1 pidof '*) return 0 ;;
    # The first command of a pipe has worked, so only a filter has failed.
    *' '[2-9]' 0 '*) return 0 ;;
    # The first command of a pipe has got SIGPIPE, as it does in front of "head".
    *' '[2-9]' 141 '*) return 0 ;;
  esac

  # bash names only the last command of a pipe. So look in the source for a pipe that starts with ls, or is silenced.
  local expected='(2> ?/dev/null|[$][(]ls )[^;)]*[|] *'
  if [[ $BASH_EXECUTION_STRING =~ $expected"$BASH_COMMAND" ]]; then
    return 0
  fi

  echo "$BASH_COMMAND has failed" >&2
  # "exit" would end only the subshell.
  kill -USR1 $$
}

trap 'exit 1' USR1
trap 'watch ${#PIPESTATUS[@]} ${PIPESTATUS[0]}' ERR
