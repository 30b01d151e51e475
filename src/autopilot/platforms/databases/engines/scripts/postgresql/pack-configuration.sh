# Archives the files of a data directory that neither initdb nor a dump recreates.
#
# Arguments: the data directory
# Variables: DISPLACED_FOLDER
# Output: a tar archive
# Runs: in a database's container or on its host, as the server's account or as root

data=$1

# is_kept_folder NAME
is_kept_folder() {
  case $1 in
    *backup* | *dump*) return 0 ;;
    base | global | pg_* | pgsql_tmp | log | logs | lost+found | "$DISPLACED_FOLDER") ;;
    *) return 0 ;;
  esac
  # shellcheck disable=SC2010 # It only matters whether there is such a name.
  ls "$1" 2>/dev/null | grep -Eq '[.](conf|crt|key|pem)$'
}

cd "$data" || exit
set -- ./PG_VERSION
for name in * .[!.]*; do
  case $name in
    PG_VERSION | postmaster.* | current_logfiles | logfile | *.log | core | core.[0-9]* | .s.PGSQL.*) continue ;;
    *.signal | recovery.conf | backup_label* | backup_manifest | tablespace_map*) continue ;;
  esac
  [ ! -d "$name" ] || is_kept_folder "$name" || continue
  if [ -r "$name" ]; then
    set -- "$@" "./$name"
  fi
done

tar -cf - "$@" && exit
# GNU tar exits with 1 if a file has changed meanwhile, as in a folder with archived WAL files.
[ $? = 1 ] && tar --version | grep -q GNU
