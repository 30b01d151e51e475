# Resolves paths one name at a time. "readlink -m" would hide a way into a mount and out again.
#
# Arguments: absolute paths, which need not exist
# Output: for each path, these records, each ending with NUL: "step PATH" for every name that it passes, "link PATH"
#   and "rest REMAINING_NAMES" for those that are links, "plain" if it exists and passes no link, and "end REAL_PATH"
# Runs: on the host of a service, as its login, which is often root

for path; do
  here=
  rest=$path/
  links=0
  while [ -n "$rest" ]; do
    name=${rest%%/*}
    rest=${rest#*/}
    case $name in
      '' | .) continue ;;
      ..) next=${here%/*} ;;
      *) next=$here/$name ;;
    esac
    printf 'step %s\0' "$next"

    # Linux follows at most 40 links in one path.
    if [ -L "$next" ] && [ "$links" -lt 40 ]; then
      printf 'link %s\0rest %s\0' "$next" "$rest"
      links=$((links + 1))
      # The slash also keeps the shell from dropping line breaks that end the target.
      rest=$(
        readlink -n -- "$next"
        echo /
      )$rest
      case $rest in
        /*) here= ;;
      esac
    else
      here=$next
    fi
  done
  if [ "$links" = 0 ] && [ -e "$path" ]; then
    printf 'plain\0'
  fi
  printf 'end %s\0' "${here:-/}"
done
