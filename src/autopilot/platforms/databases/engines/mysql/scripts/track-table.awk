# Follows the structure of a dump. It sets "table" to the tab-separated names of the current database and table, and
# "isData" while INSERT statements are the rows of that table. These rules come last, because they skip routines.
#
# Arguments: -v engines=A|B, the storage engines that keep their rows in the data directory
# Output: none
# Runs: on the host of a service or on the autopilot's machine, as its login, which is often root

function unquote(line) {
  sub(/^[^`]*`/, "", line)
  sub(/`$/, "", line)
  gsub(/``/, "`", line)
  return line
}

/^DELIMITER / {
  isRoutine = $2 != ";"
  isData = 0
}

isRoutine { next }

/^-- Current Database: / { database = unquote($0) }

/^-- Table structure for table / {
  table = database "\t" unquote($0)
  isData = 0
}

/^[)] ENGINE=/ && database != "mysql" && $0 ~ ("^[)] ENGINE=(" engines ")( |;|$)") {
  rows[table] = 0
  isData = 1
}
