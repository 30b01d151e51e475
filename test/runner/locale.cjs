/** Gives the tests, and the programs that they start, the same time zone and language on every machine. */

// Far from UTC and from the simulator's Europe/Berlin, so that a test fails if the program confuses them.
process.env.TZ = 'America/Los_Angeles'

for (const name of Object.keys(process.env)) {
  if (name === 'LANGUAGE' || name.startsWith('LC_')) delete process.env[name]
}

// Unlike en_US.UTF-8, this locale needs no installation. `Intl` in this process keeps the language that it started with.
process.env.LANG = 'C.UTF-8'
