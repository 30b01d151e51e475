# Prints the files of the config folder, for deploy --adopt.
#
# Arguments: the config folder
# Variables: AUTOPILOT_FILE
# Output: a line "KIND BASE64 PATH" for each file, and then "end". KIND is "data", "program" or "link".
# Runs: in the autopilot's container, as root

folder=$1

print_file() {
  if [ -L "$file" ] || [ ! -f "$file" ]; then
    printf 'link  %s\n' "$file"
    return
  fi
  kind=data
  [ ! -x "$file" ] || kind=program
  content=$(base64 -w 0 <"$file") || exit 1
  printf '%s %s %s\n' "$kind" "$content" "$file"
}

[ -e "$folder" ] || exec echo end
cd "$folder" || exit 1
for top in "$AUTOPILOT_FILE" services.d plugins.d secrets; do
  [ -e "$top" ] || [ -L "$top" ] || continue
  find "$top" ! -type d | while IFS= read -r file; do
    print_file
  done || exit 1
done
echo end
