# Replaces each row of a dump by the row of a second dump that is identical after rounding.
#
# Arguments: those of track-table.awk. merge-floats.sh exports "dump" and "marker", and describes the files.
# Input: the dump
# Needs: track-table.awk
# Output: the dump with exact values. The numbers of the tables in which a row stays rounded go to DUMP.rounded.
# Runs: on the host of a service, as its login, which is often root

# Queues rows of the second dump, to get past those that were inserted between the two dumps.
function readAhead(   line, parts, count, i, key, exact) {
  while ((bytes < windowBytes || tail - head < 2) && (getline line <source) > 0) {
    if (line !~ /^INSERT INTO /) continue

    # The parts are some text, and then for each FLOAT its rounded value, its exact value and more text.
    count = split(line, parts, ENVIRON["marker"])
    key = exact = parts[1]
    for (i = 2; i < count; i += 3) {
      key = key parts[i] parts[i + 2]
      exact = exact parts[i + 1] parts[i + 2]
    }
    keys[tail] = key
    exacts[tail++] = exact
    waiting[key]++
    bytes += length(key)
  }
}

# Takes the first row from the queue. Returns it rounded, and sets "shifted" to its exact form.
function shift(   key) {
  key = keys[head]
  shifted = exacts[head]
  bytes -= length(key)
  if (--waiting[key] == 0) delete waiting[key]
  delete keys[head]
  delete exacts[head++]
  return key
}

function exactRow(row,   file) {
  file = ENVIRON["dump"] "." numbers[table]
  if (file != source) {
    while (head < tail) shift()
    if (source != "") close(source)
    source = file
  }

  readAhead()
  if (!(row in waiting)) {
    if (!rounded[file]++) print numbers[table] >(ENVIRON["dump"] ".rounded")
    return row
  }
  while (shift() != row) continue
  return shifted
}

BEGIN {
  windowBytes = 8 * 1024 * 1024
  head = tail = total = 0
  while ((getline name <(ENVIRON["dump"] ".tables")) > 0) numbers[name] = total++
}

/^INSERT INTO / {
  if (isData && (table in numbers)) print exactRow($0)
  else print
  next
}

{ print }
