const RECEIPT = `json_patch('{}', json_object(
  'id', id, 'run', run, 'time', time, 'sizeBytes', size_bytes, 'checksum', checksum,
  'components', json(iif(json_valid(parts), parts, null)),
  'wasRejected', json(iif(state = 'unverified' and trace is not '', 'true', null))))`

/**
 * SQL that migrates a backup's old status columns to a list of verification results. A backup that changed after its
 * last verification (`trace = ''`) gets an empty list, so it is verified again.
 */
const OBSERVATIONS = `case
  when state = 'damaged' then json_array(json_object(
    'kind', 'damaged', 'at', checked_at, 'message', coalesce(problem, id || ' has lost data')))
  when state = 'unknown' or trace = '' then json_array()
  else json_array(json_patch('{}', json_object(
    'kind', 'read', 'at', checked_at, 'sizeBytes', size_bytes, 'checksum', checksum, 'fingerprint', trace))) end`

/**
 * SQL expression for the location of a backup in the old `backups` table. Uses the storage name in its Proxmox volume
 * ID, or else guesses the service's last known backup location. The next scan corrects a wrong guess.
 */
const ADDRESS = `case
  when id glob '*:backup/*' then 'storage ' || substr(id, 1, instr(id, ':') - 1)
  else coalesce((select place from places where places.service = backups.service order by rowid desc limit 1), '') end`

/**
 * Migrates the old `backups` table to the tables of the backup catalog. The old table recorded copies under the name
 * `service@destination`.
 */
export const CATALOG_MIGRATION = `
  create table replicas (
    file text not null, service text not null, destination text not null, address text not null, medium text not null,
    id text not null, time integer not null, replica text not null,
    primary key (file, service, destination, address, medium, id)) strict;
  create table scans (
    file text not null, service text not null, destination text not null, settings text not null, scan text not null,
    primary key (file, service, destination)) strict;
  create table findings (
    file text not null, service text not null, id text not null, finding text not null, primary key (file, service, id)) strict;
  create table histories (file text not null, service text not null, history text not null, primary key (file, service)) strict;
  insert or ignore into replicas select
    coalesce((select file from runs where runs.id = backups.run), ''),
    substr(service, 1, instr(service || '@', '@') - 1),
    substr(service, instr(service || '@', '@') + 1),
    ${ADDRESS}, '', id, time,
    json_object('receipt', ${RECEIPT}, 'observations', json(${OBSERVATIONS}))
  from backups;
  drop table backups;
  drop table looks;
  drop table places;`
