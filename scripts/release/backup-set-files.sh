#!/bin/sh
# Fills the current folder with one file of each kind that a backup must preserve. Needs root.

mkdir letters empty
echo 'Dear reader' >letters/first.txt
echo 'Bonjour' >'letters/café "au lait".txt'
echo 'Latin-1' >"letters/$(printf 'caf\351.txt')"
printf '#!/bin/sh\n' >program
: >no-contents
truncate --size=1M sparse
echo 'after the hole' >>sparse
ln letters/first.txt hard-link
ln -s letters/first.txt symlink
mkfifo fifo

chown -R 1234:5678 letters
chown -h 4321:8765 symlink
chmod 640 letters/first.txt
chmod 2750 letters
chmod 4755 program
setfattr --name=user.note --value='an extended attribute' letters/first.txt
setfattr --name=user.binary --value=0x00ff0a letters
setfacl --modify=user:4242:r no-contents
setfacl --default --modify=group:4242:rx empty

find . -exec touch --no-dereference --date=@1700000000.123456789 {} +
touch --date=@1600000000 program
