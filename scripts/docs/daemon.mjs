/** The reference of the HTTP API and the metrics of `homelab autopilot serve`. A test compares the routes with those of the server. */

import {createRequire} from 'node:module'
import {anchor, code, codeBlock, table} from './markdown.mjs'

const require = createRequire(import.meta.url)
const {policyOf, requestableKinds} = require('../../src/autopilot/server/daemon/kinds.ts')
const {GAUGES} = require('../../src/autopilot/server/metrics.ts')

const fields = (rows) =>
  table(
    ['Field', 'Description'],
    rows.map(([name, text]) => [code(name), text]),
  )
const kindsOfRuns = (isWanted) => requestableKinds().filter(isWanted).map(code)

const ROUTES = [
  {
    route: 'GET /api/v1/services',
    summary: 'Lists all services, starting with the services that need attention.',
    details: [
      'Each service in the API response has the same fields as in `homelab autopilot status --json`. As in the commands, ISO 8601 times have whole seconds, and the time of a backup or copy is named `createdAt`. The table lists the most important fields.',
      fields([
        ['name', 'Name of the service.'],
        ['state', 'Overall state: `ok`, `pending` (no backup yet), `problem` or `unknown`.'],
        [
          'backup',
          'State of the backups: `ok`, `stale`, `missing`, `damaged`, `unverified`, `off` (backups are disabled) or `gone` (the guest was deleted).',
        ],
        ['backupTime', 'Time of the latest verified backup.'],
        ['copies', 'State of the latest backup copy at each additional destination.'],
        ['health', 'Result of the latest health check.'],
        ['problem', 'Description of the current problem, if there is one.'],
        ['findings', 'Open findings, each with `id`, `kind`, `severity`, `message` and `nextSteps`.'],
        ['leftOut', 'Components that are not in the latest backup, each with the reason.'],
        ['warnings', 'Warnings from the programs that made the latest backup.'],
        ['run', 'ID of the backup, update or other run in progress for the service, if there is one.'],
      ]),
    ],
  },
  {
    route: 'GET /api/v1/services/:name',
    summary: 'Returns one service with its backups, recent runs and health check history.',
    details: [
      'The response for one service has the fields of the service list, plus `backups`, `runs` and `history`. Each backup is listed once, with its destinations in `places`. A service with a `push` check also has the field `pushUrl`, if the token has the scope `act`.',
      'The health check history of a service covers 48 hours. Add `?range=90d` to the URL to get 90 days of health check history.',
    ],
  },
  {
    route: 'GET /api/v1/problems',
    summary: 'Lists the open problems of services, nodes, storages and notification channels, oldest first.',
    details: [
      'Muted problems and warnings are included. An empty list does not prove that all is well: read the `state` of each service for that.',
      fields([
        ['name', 'What the problem is about, as alerts name it, such as `db` or `node pve2`.'],
        ['service', 'Name of the service, if the problem belongs to one.'],
        ['destination', 'Name of the copy destination, if the problem belongs to one.'],
        ['event', 'Event of the alert, such as `service_down`.'],
        ['severity', '`critical`, `warning` or `info`.'],
        ['title', 'Short description, such as `down`.'],
        ['text', 'What is wrong.'],
        ['nextStep', 'A suggested command.'],
        ['openedAt', 'When the problem began.'],
        ['isMuted', '`true` while its alerts are muted.'],
      ]),
    ],
  },
  {
    route: 'GET /api/v1/runs',
    summary: 'Lists the 50 most recent autopilot runs, such as backups and updates.',
    details: [
      fields([
        ['run', 'ID of the run.'],
        ['kind', 'Kind of run, such as `backup` or `update`.'],
        ['startedAt', 'Start time of the run.'],
        ['outcome', 'Outcome of the run: `ok`, `failed`, or `open` if the run has unfinished steps.'],
        ['ok', 'Number of steps in the run that succeeded.'],
        ['failed', 'Number of steps in the run that failed.'],
        ['open', 'Number of steps in the run that are unfinished or have an unknown result.'],
      ]),
    ],
  },
  {
    route: 'GET /api/v1/runs/:run',
    summary: 'Returns one autopilot run with the result for each service.',
    details: [
      'The response for one run has the fields of the run list, plus `steps` and `active`. The `steps` field of a run contains the result for each service. The `active` field is `true` while a process is working on the run.',
    ],
  },
  {
    route: 'POST /api/v1/runs',
    summary: 'Starts an autopilot run, such as a backup or update, in the background.',
    details: [
      codeBlock('json', '{"kind": "backup", "services": ["db"]}'),
      fields([
        ['kind', `Kind of run to start (required): one of ${kindsOfRuns(() => true).join(', ')}.`],
        [
          'services',
          `Names of the services. The \`services\` list must not be empty. For ${kindsOfRuns((kind) => policyOf(kind).request.selects).join(' and ')} runs, omit \`services\` to select all services.`,
        ],
      ]),
      'When a run starts, the daemon responds with status 202 and `{"run": "ID"}`. Poll `GET /api/v1/runs/ID` for the result of the run. A daemon that was started with `--read-only` refuses to start runs and responds with status 403.',
    ],
  },
  {
    route: 'GET /api/v1/transfers',
    summary: 'Returns the progress of running backups, copies, restores and verifications.',
    details: [
      'The list includes transfers that other processes have started, and is renewed every five seconds. Figures that are not known are omitted.',
      fields([
        ['name', 'Name of the service, or `SERVICE@DESTINATION` for a copy.'],
        ['action', 'Current activity, such as `backing up` or `verifying`.'],
        ['bytes', 'Bytes that this activity has processed.'],
        ['totalBytes', 'Bytes that this activity has to process in total.'],
        ['isEstimate', '`true` if the total is an estimate, such as the size of the previous backup.'],
        ['bytesPerSecond', 'Average rate in the last five minutes.'],
        ['remainingSeconds', 'Remaining time at that rate.'],
      ]),
    ],
  },
  {
    route: 'GET /api/v1/estimate',
    summary: 'Estimates how much storage the backups need.',
    details: [
      'The daemon responds with status 202 and `{"measuring": true}` until the first estimate of backup storage is ready.',
    ],
  },
  {
    route: 'GET /api/v1/events',
    summary: 'Streams changes of services and runs as server-sent events.',
    details: [
      'In the event stream, a `service` event contains an entry of the service list, and a `run` event contains an entry of the run list. A `transfers` event contains the list of transfers, and an `alerts` event the number of messages that are `waiting`. The daemon sends an empty comment every 15 seconds to keep the event stream open.',
    ],
  },
  {
    route: 'GET /metrics',
    summary: 'Returns metrics in the Prometheus text format.',
    details: ['See the [list of metrics](metrics.md).'],
  },
  {
    route: 'GET, POST /push/:secret',
    summary: 'Reports success to the `push` health check of a service.',
    details: [
      'Push URLs need no `Authorization` header, because each URL contains its own secret. `autopilot push-url` prints the URL. When a script reports in by requesting its push URL, the daemon answers `ok`. The daemon answers an incorrect push URL with status 404.',
    ],
  },
  {
    route: 'GET, POST /push/:secret/:result',
    summary: 'Reports a failure or an exit code to the `push` health check of a service.',
    details: [
      'The result is `fail` or an exit code, as in Healthchecks. Only `0` is a success. As in Uptime Kuma, `?status=down` also reports a failure, with or without a result.',
      'The results `start` and `log` are accepted, but count neither as a success nor as a failure. The last 300 characters of `?msg=`, or else of the body, are kept as the message. Other parameters are ignored.',
    ],
  },
]

const STATUS_CODES = [
  ['400', 'The request is invalid, or a safety check refused the run.'],
  ['401', 'The token is missing, wrong or revoked.'],
  [
    '403',
    'The token lacks the scope, the host name is not allowed, the request came from another website, or the daemon is read-only.',
  ],
  ['404', 'The service, run or route does not exist.'],
  ['409', 'The request conflicts with another run.'],
  ['413', 'The request body is larger than 64 KiB.'],
  ['500', 'Any other error occurred.'],
]

export function httpApiPage() {
  return [
    '# HTTP API',
    '`homelab autopilot serve` provides a JSON API next to the dashboard. The default address of the HTTP API is `127.0.0.1:8417`.',
    codeBlock(
      'sh',
      'TOKEN=$(homelab autopilot token create my-script --scope view)\ncurl -H "Authorization: Bearer $TOKEN" http://127.0.0.1:8417/api/v1/services',
    ),
    'Send a [token](../guides/monitoring/dashboard.md) in the `Authorization` header of each request. `/metrics` needs the scope `metrics`, other `GET` requests need `view`, and `POST` requests need `act`. Each scope includes the previous ones.',
    'On a network address, the daemon uses [HTTPS](../guides/monitoring/dashboard.md#use-https). To reach the daemon by a host name, allow that name with `homelab autopilot serve --host`.',
    table(
      ['Request', 'Description'],
      ROUTES.map(({route, summary}) => [`[${code(route)}](${anchor(route)})`, summary]),
    ),
    ...ROUTES.flatMap(({details, route, summary}) => [`## ${code(route)}`, summary, ...details]),
    '## Errors',
    'Routes under `/api/` report errors in the same JSON format as the commands. The [exit code reference](exit-codes.md) lists the values of `error.code`.',
    codeBlock('json', '{"error": {"code": "authentication", "message": "wrong token", "hint": "…", "exitCode": 4}}'),
    table(['Status', 'Meaning'], STATUS_CODES),
  ]
}

const SCRAPE_CONFIG = `scrape_configs:
  - job_name: homelab
    authorization: {credentials_file: /etc/prometheus/homelab-token}
    static_configs: [{targets: ['127.0.0.1:8417']}]`

export function metricsPage() {
  const rows = GAUGES.map(({help, labelNames, name}) => [
    code(`homelab_${name}`),
    labelNames.map(code).join(', '),
    help,
  ])
  return [
    '# Metrics',
    '`homelab autopilot serve` exposes Prometheus metrics at `/metrics`. Create a token for Prometheus with `homelab autopilot token create prometheus --scope metrics`. On a network address, Prometheus also needs the [certificate](../guides/monitoring/dashboard.md#use-https).',
    codeBlock('yaml', SCRAPE_CONFIG),
    'All `homelab_*` Prometheus metrics are gauges. The daemon omits a Prometheus sample when it has no value, such as the backup size of a service that was never backed up.',
    table(['Metric', 'Labels', 'Description'], rows),
    'The metric label `place` contains the name of the backup destination. The metric label `node` is empty for shared storage. The daemon also exposes the standard `process_*` and `nodejs_*` metrics.',
    'To alert on missing, damaged or outdated backups, use the expressions `homelab_backup_ok == 0` and `homelab_copy_ok == 0`.',
  ]
}
