/**
 * Stored as SQLite's `user_version`. Raise it when `SCHEMA` or the shape of stored JSON changes incompatibly, and add a
 * step to `migrations/migrate.ts`.
 */
export const SCHEMA_VERSION = 25

/** The tables of the state database. Times are in ms since 1970, and a `holder` is a `processIdentity`. */
export const SCHEMA = `
-- A job run, such as one night's backups.
create table runs (
  id text primary key,
  kind text not null,
  started_at integer not null,
  ended_at integer
) strict;
create index runs_by_kind on runs (kind, id);

-- The part of a run that handles one service or node. See Step.
create table steps (
  run text not null references runs,
  service text not null,
  state text not null,
  started_at integer,
  ended_at integer,
  upid text,
  outcome text,
  result text, -- JSON
  phases text, -- JSON: StepPhase[]
  primary key (run, service)
) strict;
create index steps_by_service on steps (service, run);

-- A lock counts only while its holder is alive. "autopilot deploy" also reads this table, with Python.
create table locks (
  service text primary key,
  run text not null,
  holder text not null
) strict;

-- The running daemon.
create table daemons (
  holder text primary key,
  dashboard text -- JSON: DashboardAddress
) strict;

-- A backup at one destination.
create table replicas (
  service text not null,
  destination text not null, -- empty for the primary destination
  address text not null,
  medium text not null, -- tells rotated disks apart
  id text not null,
  time integer not null,
  replica text not null, -- JSON: Replica
  primary key (service, destination, address, medium, id)
) strict;

-- The latest attempt to list a service's backups at a destination.
create table scans (
  service text not null,
  destination text not null,
  settings text not null, -- digest of the destination's settings
  scan text not null, -- JSON: Scan
  primary key (service, destination)
) strict;

-- Problems and notices, with the backups that they hold.
create table findings (
  service text not null,
  id text not null,
  finding text not null, -- JSON: Finding
  primary key (service, id)
) strict;

-- What a service's next backup is compared with.
create table histories (
  service text not null,
  history text not null, -- JSON: History
  primary key (service)
) strict;

-- The latest state of each monitored item. See Health.
create table health (
  id integer primary key,
  kind text not null,
  key text not null,
  state text not null,
  since integer not null,
  checked_at integer not null,
  count integer not null,
  problem text,
  cause text,
  cause_key text,
  response_ms integer,
  unique (kind, key)
) strict;

-- Single health checks. The index starts with the period, so that a round of checks writes few pages.
create table results (
  time integer not null,
  health integer not null,
  response_ms integer,
  primary key (time, health)
) strict, without rowid;
create index results_by_period on results (time / 600000, health, time, response_ms);

-- Hourly totals of health checks.
create table hours (
  hour integer not null,
  health integer not null,
  checks integer not null,
  failures integer not null,
  response_ms integer not null,
  primary key (hour, health)
) strict, without rowid;

-- The ledger: what is wrong now, and what was. See Problem.
create table problems (
  id integer primary key,
  kind text not null,
  key text not null,
  thread text not null,
  closed_at integer,
  pending integer, -- the order of changes that may still need a notification
  problem text not null -- JSON: Problem
) strict;
create index problems_by_subject on problems (kind, key);
create index problems_by_thread on problems (thread);
create index problems_by_end on problems (closed_at);
create index pending_problems on problems (pending) where pending is not null;

-- Queued and sent notifications. See StoredNotification.
create table outbox (
  id text not null,
  channel text not null,
  event text not null,
  severity text not null,
  service text not null,
  title text,
  text text not null,
  next_step text,
  phase text,
  cause text,
  subject text, -- the thread of a problem
  seen integer,
  created_at integer not null,
  not_before integer not null,
  holder text,
  message text,
  sent_at integer,
  is_doubtful integer,
  recipient text, -- set for the copy of a sent notification that one recipient has yet to get
  primary key (id, channel)
) strict;
create index waiting on outbox (channel, not_before) where sent_at is null;
create index outbox_by_subject on outbox (subject, channel) where subject is not null;

-- Muted alerts.
create table mutes (
  name text primary key,
  since integer not null,
  until integer -- null: until the service is healthy again
) strict;

-- The updates that the last check found.
create table updates (
  service text primary key,
  found text not null -- JSON: AvailableUpdate[]
) strict;

-- When pending updates were first seen.
create table sightings (
  service text primary key,
  seen text not null -- JSON: Sighting[]
) strict;

-- The guests that "guests: all" has added.
create table guests (
  service text not null,
  guest text not null, -- JSON: KnownGuest
  primary key (service)
) strict;

-- The cluster's templates.
create table templates (
  vmid integer not null
) strict;

-- Has a row while the config file is used with a simulated cluster.
create table trials (
  simulator text not null,
  since integer not null
) strict;

-- When each scheduled job last ran.
create table schedules (
  name text primary key,
  last integer not null
) strict;

-- Small values that need no table of their own. See StoredValue.
create table stored_values (
  name text not null,
  key text not null,
  value text not null, -- JSON
  primary key (name, key)
) strict;
`
