# Tells regular files and directories with no link in their path from everything else.
#
# Arguments: absolute paths
# Output: a line for each path: "filled", "empty" or "other"
# Runs: on the host of a service or on the autopilot's machine, as its login, which is often root

for file; do
  # The dots keep the shell from dropping line breaks that end a name.
  if [ "$(readlink -e -- "$file" && echo .)" != "$(printf '%s\n.' "$file")" ]; then
    echo other
  elif [ ! -f "$file" ] && [ ! -d "$file" ]; then
    echo other
  elif [ -s "$file" ]; then
    echo filled
  else
    echo empty
  fi
done
