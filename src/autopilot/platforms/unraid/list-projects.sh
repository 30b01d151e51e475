# Lists the projects of Unraid's Compose Manager plugin.
#
# Arguments: $0 is the folder of the projects
# Output: four records for each project, each ending with NUL: its folder, its name, the path of its env file, and its
#   Compose files, one per line
# Runs: on an Unraid server, as root

projects=$0

# value FILE
value() {
  head -n 1 -- "$1" 2>/dev/null | tr -d '\000\r'
}

# If a project keeps its Compose files elsewhere, its file "indirect" holds that path.
list_files() {
  indirect=$(value "$folder/indirect")
  # shellcheck disable=SC2012 # ls only picks the first of three fixed names.
  case $indirect in
    /*) find "$indirect/" -maxdepth 1 -type f \( -name '*compose*.yml' -o -name '*compose*.yaml' \) ;;
    *) ls -d -- "$folder/docker-compose.yml" "$folder/compose.yml" "$folder/compose.yaml" | head -n 1 ;;
  esac
}

for folder in "$projects"/*; do
  files=$(list_files 2>/dev/null)
  [ -n "$files" ] || continue
  override=$(ls -d -- "$folder/docker-compose.override.yml" 2>/dev/null)
  printf '%s\0' "$folder" "$(value "$folder/name")" "$(value "$folder/envpath")"
  printf '%s\n%s\0' "$files" "$override"
done
