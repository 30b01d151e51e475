# Runs SQL in a database. Unlike the sqlite3 program, Python's library has no functions that run commands or write files.
#
# Arguments: the database's URI, the seconds that opening it may take
# Input: one statement per line
# Output: a line for each row
# Runs: on the host of a service or on the autopilot's machine, as its login (often root), or in a scratch container

import signal, sqlite3, sys

uri, seconds = sys.argv[1:]
try:
    signal.alarm(int(seconds))
    database = sqlite3.connect(uri, uri=True, timeout=10, isolation_level=None)
    signal.alarm(0)
    database.text_factory = lambda text: text.decode(errors="replace")
    for statement in sys.stdin:
        for row in database.execute(statement):
            print(*row)
except sqlite3.Error as error:
    sys.exit(str(error))
