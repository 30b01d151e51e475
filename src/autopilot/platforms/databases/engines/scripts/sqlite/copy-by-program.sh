# Does the same as copy.py with the sqlite3 program. None of its statements evaluates anything from the database's
# schema. To confine the program, it needs its own mount namespace.
#
# Arguments: the database's URL-encoded name, the folder for the copy, the action, a word if it must be confined
# Output: none
# Runs: on the host of a service as its login, or in a scratch container as root

name=$1 work=$2 action=$3 confines=$4

if [ -n "$confines" ]; then
  mkdir -p -- "$work/source" || exit
  mount --no-canonicalize --rbind . "$work/source" || exit
else
  ln -sfn -- "$PWD" "$work/source" || exit
fi
cd -- "$work" || exit

backup=
[ "$action" != copy ] || backup='.backup copy'
exec sqlite3 ${confines:+-nofollow} -init /dev/null -batch -bail -cmd '.timeout 10000' \
  "file:source/$name?mode=ro" >/dev/null <<SQL
begin;
select count(*) from sqlite_master;
$backup
SQL
