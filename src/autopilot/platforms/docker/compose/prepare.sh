# Finds out how Compose must be called for a project.
#
# Arguments: the project's folder, and then its files
# Environment: COMPOSE_PROJECT_NAME
# Output: these records, each ending with NUL:
#   1. "plugin" for docker compose, "program" for docker-compose, or nothing.
#   2. The project name that Compose v1 would use.
#   3. "pwd", only if one of the files uses that variable.
# Runs: on the host of a service, as its login, which is often root

folder=$1
shift

if docker compose version >/dev/null 2>&1; then
  printf 'plugin\0'
elif command -v docker-compose >/dev/null; then
  printf 'program\0'
else
  printf '\0'
fi

name=${COMPOSE_PROJECT_NAME:-$(sed -n 's/^COMPOSE_PROJECT_NAME=//p' "$folder/.env" 2>/dev/null | tail -n 1)}
printf '%s\0' "${name:-${folder##*/}}"

for file; do
  if [ -f "$file" ] && grep -q '[$]{\{0,1\}PWD' "$file"; then
    printf 'pwd\0'
    break
  fi
done
