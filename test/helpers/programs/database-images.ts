import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import {setTimeout as sleep} from 'node:timers/promises'
import {removeFolder} from '../files/remove-folder.js'
import type {TestDocker} from './docker.js'

/** The user and group of the servers, as in the official images. */
export const DATABASE_UID = 999

export interface ImageContents {
  /** Programs and plugins of this machine. Their libraries are added. */
  readonly programs: readonly string[]
  /** Files and folders of this machine. */
  readonly files: readonly string[]
  /** The name of `DATABASE_UID`. */
  readonly user: string
  /** Folders that belong to that user. */
  readonly folders: readonly string[]
  /** Shell script. It starts as root, and `as_user COMMAND…` replaces it with a command that runs as the user. */
  readonly entrypoint: string
  /** Dockerfile instructions. */
  readonly changes: readonly string[]
}

/** Runs in the root folder of the image. Arguments: the programs */
const COPY_PROGRAMS = String.raw`
mkdir -p bin etc && mkdir -m 1777 tmp
cp "$(command -v busybox)" bin/busybox
for applet in $(busybox --list); do [ -e "bin/$applet" ] || ln -s busybox "bin/$applet"; done
cp --parents --dereference "$@" $(ldd bin/busybox "$@" 2>/dev/null | sed -n 's|^\t[^/]*\(/[^ ]*\) .*|\1|p' | sort -u) .`

/** Builds a small image from busybox and files of this machine. It exists only in the daemon, not in the registry. */
export function buildImage(docker: TestDocker, name: string, contents: ImageContents): string {
  const root = fs.mkdtempSync(docker.at('image-'))
  const inRoot = (command: string, ...args: readonly string[]): unknown => execFileSync(command, args, {cwd: root})
  fs.chmodSync(root, 0o755)
  inRoot('sh', '-ec', COPY_PROGRAMS, 'sh', '/usr/bin/setpriv', ...contents.programs)
  inRoot('cp', '--recursive', '--parents', '--dereference', ...contents.files, '.')
  const account = `${contents.user}:x:${DATABASE_UID}:${DATABASE_UID}::/tmp:/bin/sh`
  fs.writeFileSync(path.join(root, 'etc/passwd'), `root:x:0:0::/:/bin/sh\n${account}\n`)
  fs.writeFileSync(path.join(root, 'etc/group'), `root:x:0:\n${contents.user}:x:${DATABASE_UID}:\n`)
  for (const folder of contents.folders) {
    fs.mkdirSync(path.join(root, folder), {recursive: true})
    fs.chownSync(path.join(root, folder), DATABASE_UID, DATABASE_UID)
  }

  const asUser = `as_user() { exec /usr/bin/setpriv --reuid ${DATABASE_UID} --regid ${DATABASE_UID} --clear-groups "$@"; }`
  fs.writeFileSync(path.join(root, 'entrypoint'), `#!/bin/sh -e\n${asUser}\n${contents.entrypoint}\n`, {mode: 0o755})
  inRoot('tar', '--create', '--file', `${root}.tar`, '.')
  const changes = ['ENTRYPOINT ["/entrypoint"]', ...contents.changes].flatMap((line) => ['--change', line])
  docker.run('docker', 'import', ...changes, `${root}.tar`, name)
  fs.rmSync(`${root}.tar`)
  removeFolder(root)
  return name
}

/** Waits until a command succeeds in a container. Throws the container's log if it exits first. */
export async function waitInContainer(docker: TestDocker, container: string, ...command: string[]): Promise<void> {
  for (;;) {
    try {
      docker.run('docker', 'exec', container, ...command)
      return
    } catch {
      if (docker.run('docker', 'inspect', '--format', '{{.State.Running}}', container).trim() !== 'true') {
        throw new Error(docker.run('sh', '-c', 'docker logs "$0" 2>&1', container))
      }

      await sleep(200)
    }
  }
}

export const POSTGRES_DATA = '/var/lib/postgresql/data'

/** Like the official image, it creates the user and the database of its environment, and trusts only local connections. */
const POSTGRES_ENTRYPOINT = `
[ "$1" = postgres ] || exec "$@"
if [ "$(id -u)" = 0 ]; then
  chown -R postgres:postgres "$PGDATA"
  as_user /entrypoint "$@"
fi
chmod 700 "$PGDATA"
if [ ! -s "$PGDATA/PG_VERSION" ]; then
  user=\${POSTGRES_USER:-postgres}
  database=\${POSTGRES_DB:-$user}
  echo "\${POSTGRES_PASSWORD:?}" >/tmp/password
  initdb --no-sync --no-locale --encoding=UTF8 --username="$user" --pwfile=/tmp/password $POSTGRES_INITDB_ARGS
  rm /tmp/password
  echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
  [ "$database" = postgres ] || echo "CREATE DATABASE \\"$database\\"" | postgres --single -F postgres
fi
exec "$@"`

/** Returns the folder with the programs of the newest PostgreSQL on this machine. */
export function postgresPrograms(): string {
  const versions = fs.readdirSync('/usr/lib/postgresql').map(Number)
  return `/usr/lib/postgresql/${Math.max(...versions)}/bin`
}

/** Builds an image that needs `POSTGRES_PASSWORD`, and returns its name. It also has pg_isready, pgbench and amcheck. */
export function buildPostgresImage(
  docker: TestDocker,
  name = 'test-postgres',
  changes: readonly string[] = [],
): string {
  const bin = postgresPrograms()
  const home = path.dirname(bin)
  const programs = ['postgres', 'initdb', 'psql', 'pg_dump', 'pg_dumpall', 'pg_isready', 'pgbench']
  const plugins = ['plpgsql', 'dict_snowball', 'amcheck']
  const share = `/usr/share/postgresql/${path.basename(home)}`
  // The storage driver copies every file for each container.
  const shared = fs.readdirSync(share).filter((file) => file !== 'man' && file !== 'extension')
  const extensions = fs.readdirSync(`${share}/extension`).filter((file) => /^(?:plpgsql|amcheck)/.test(file))
  return buildImage(docker, name, {
    programs: [...programs.map((file) => `${bin}/${file}`), ...plugins.map((file) => `${home}/lib/${file}.so`)],
    files: [...shared.map((file) => `${share}/${file}`), ...extensions.map((file) => `${share}/extension/${file}`)],
    user: 'postgres',
    folders: [POSTGRES_DATA, '/var/run/postgresql', '/usr/share/zoneinfo'],
    entrypoint: POSTGRES_ENTRYPOINT,
    changes: [`ENV PATH=${bin}:/bin PGDATA=${POSTGRES_DATA}`, 'CMD ["postgres"]', ...changes],
  })
}

export const MARIADB_DATA = '/var/lib/mysql'

/** Like the official image, it creates the accounts and the database of its environment, and a user for health checks. */
const MARIADB_ENTRYPOINT = `
[ "$1" = mariadbd ] || exec "$@"
if [ -n "$MARIADB_ROOT_PASSWORD_FILE" ]; then
  export MARIADB_ROOT_PASSWORD="$(cat "$MARIADB_ROOT_PASSWORD_FILE")" MARIADB_ROOT_PASSWORD_FILE=
fi
if [ "$(id -u)" = 0 ]; then
  chown -R mysql:mysql ${MARIADB_DATA}
  as_user /entrypoint "$@"
fi
if [ ! -d ${MARIADB_DATA}/mysql ]; then
  [ -z "$MARIADB_RANDOM_ROOT_PASSWORD" ] || MARIADB_ROOT_PASSWORD=$(cat /proc/sys/kernel/random/uuid)
  root_password=\${MARIADB_ROOT_PASSWORD:-\${MYSQL_ROOT_PASSWORD:?}}
  user=\${MARIADB_USER:-$MYSQL_USER}
  database=\${MARIADB_DATABASE:-$MYSQL_DATABASE}
  health_password=$(cat /proc/sys/kernel/random/uuid)
  {
    echo "FLUSH PRIVILEGES;"
    echo "DROP USER root@'127.0.0.1', root@'::1';"
    echo "ALTER USER root@localhost IDENTIFIED BY '$root_password';"
    echo "GRANT ALL ON *.* TO root@'%' IDENTIFIED BY '$root_password' WITH GRANT OPTION;"
    echo "CREATE USER healthcheck@localhost IDENTIFIED BY '$health_password';"
    [ -z "$database" ] || echo "CREATE DATABASE $database;"
    [ -z "$user" ] || echo "GRANT ALL ON $database.* TO $user IDENTIFIED BY '\${MARIADB_PASSWORD:-$MYSQL_PASSWORD}';"
  } >/tmp/accounts.sql
  shift
  mariadb-install-db --datadir=${MARIADB_DATA} --auth-root-authentication-method=normal --skip-test-db --cross-bootstrap \\
    --extra-file=/tmp/accounts.sql "$@"
  set -- mariadbd "$@"
  rm /tmp/accounts.sql
  printf '[mariadb-client]\\nuser=healthcheck\\npassword=%s\\n' "$health_password" >${MARIADB_DATA}/.my-healthcheck.cnf
fi
exec "$@" --datadir=${MARIADB_DATA}`

/** Succeeds in a container of `buildMariadbImage` once its server accepts logins. */
export const MARIADB_READY = ['mariadb', `--defaults-extra-file=${MARIADB_DATA}/.my-healthcheck.cnf`, '--execute=DO 1']

/**
 * Builds an image that needs `MARIADB_ROOT_PASSWORD` or one of its alternatives, and returns its name. Like the images of MariaDB 11,
 * it has no programs named `mysql`.
 */
export function buildMariadbImage(docker: TestDocker, name = 'test-mariadb'): string {
  const programs = ['mariadb', 'mariadb-dump', 'mariadb-install-db', 'my_print_defaults']
  const share = ['/usr/share/mariadb', '/usr/share/mysql'].find((folder) => fs.existsSync(`${folder}/english`))!
  const shared = fs.readdirSync(share).filter((file) => /\.sql$|^english$|^charsets$/.test(file))
  return buildImage(docker, name, {
    programs: ['/usr/sbin/mariadbd', ...programs.map((file) => `/usr/bin/${file}`)],
    files: shared.map((file) => `${share}/${file}`),
    user: 'mysql',
    folders: [MARIADB_DATA, '/run/mysqld'],
    entrypoint: MARIADB_ENTRYPOINT,
    changes: ['ENV PATH=/usr/sbin:/usr/bin:/bin', 'CMD ["mariadbd"]'],
  })
}
