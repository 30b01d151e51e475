# Gets a read lock on a database in the current folder, and copies it if the action is "copy".
#
# Arguments: the database's URL-encoded name, the folder for the copy, the action, a word if it must be confined
# Output: none
# Runs: on the host of a service as its login, or in a scratch container as root

import os, sqlite3, sys

name, work, action, confines = sys.argv[1:]
try:
    if action == "copy":
        copy = sqlite3.connect(work + "/copy")
        copy.execute("pragma journal_mode = off").fetchall()
    if confines:
        # From here on, an import would load the code of the application.
        sys.meta_path.clear()
        os.chroot(".")
    database = sqlite3.connect("file:./" + name + "?mode=ro", uri=True, timeout=10, isolation_level=None)
    database.execute("begin")
    database.execute("pragma schema_version")
    if action == "copy":
        database.backup(copy)
except BaseException as error:
    sys.exit(str(error))
