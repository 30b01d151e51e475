import type {Column} from '../../../cli/output/columns.js'
import {asBytes, asTime, asUptime} from '../../../cli/output/human.js'
import {healthText, type ServiceStatus} from '../../backup/catalog/status.js'
import type {Component} from '../../core/settings/component.js'
import {backupText, copiesText, problemText, stateText} from './findings.js'

/**
 * Returns the columns of `autopilot status`.
 * @param typeLabels the type to show, by service name
 * @param isOne true if the user asked for one service
 * @param isOnTerminal true for a table on a terminal, which omits an empty PROBLEM column
 */
export function statusColumns(
  rows: readonly ServiceStatus[],
  typeLabels: ReadonlyMap<string, string>,
  isOne: boolean,
  isOnTerminal: boolean,
): Column<ServiceStatus & {readonly daemon: unknown}>[] {
  return [
    {key: 'name'},
    {key: 'guest', default: rows.some(({guest}) => guest !== undefined)},
    {key: 'type', format: (_type, {name, type}) => typeLabels.get(name) ?? type},
    {key: 'state', default: rows.some((row) => stateText(row) !== 'ok'), format: (_state, row) => stateText(row)},
    {key: 'daemon', default: false},
    // Hide the health column until the daemon or `autopilot check` has recorded a result.
    {
      key: 'health',
      default: rows.some(({health}) => health !== undefined),
      format: (_health, row) => healthText(row) ?? '',
    },
    {key: 'checkedAt', format: asTime, default: false},
    {key: 'backup', format: (_backup, row) => backupText(row)},
    {key: 'backupAgeSeconds', header: 'AGE', format: asUptime, align: 'right'},
    {key: 'sizeBytes', header: 'SIZE', format: asBytes, align: 'right'},
    {key: 'backupTime', format: asTime, default: false},
    {key: 'updates', align: 'right', default: rows.some(({updates}) => updates !== undefined)},
    {
      key: 'testResult',
      header: 'RESTORE TEST',
      default: isOne || rows.some(({restoreTest = 'ok'}) => restoreTest !== 'ok'),
    },
    {key: 'restoreTestPartial', header: 'PARTLY TESTED', default: isOne && rows[0]?.restoreTestPartial === true},
    {key: 'restoreTestedAt', header: 'RESTORE TESTED', format: asTime, default: isOne},
    {key: 'restoreSeconds', header: 'RESTORE', format: asUptime, align: 'right', default: false},
    {
      key: 'leftOut',
      header: 'NOT BACKED UP',
      default: rows.some(({leftOut}) => leftOut !== undefined),
      format: (components) => (components as readonly Component[]).map(({name}) => name).join(', '),
    },
    {
      key: 'copies',
      default: rows.some(({copies}) => copies !== undefined),
      format: (_copies, row) => copiesText(row),
    },
    {
      key: 'problem',
      isText: true,
      isFootnote: true,
      default: !isOnTerminal || rows.some(({problem}) => problem !== undefined),
      format: (_problem, row) => problemText(row),
    },
  ]
}
