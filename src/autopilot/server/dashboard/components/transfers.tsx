import {transferText, type TransferStatus} from '../../../core/settings/transfer.js'
import {Meter} from './indicators.js'

/** Shows the progress of running backups, copies, restores and verifications. */
export function TransferList({transfers}: {readonly transfers: readonly TransferStatus[]}) {
  if (transfers.length === 0) return <></>
  return (
    <ul class="transfers" aria-label="In progress">
      {transfers.map((transfer) => {
        const {action, bytes = 0, name, totalBytes} = transfer
        return (
          <li>
            <span>
              <b>{name}</b> {action}
            </span>
            <span class="quiet">{transferText(transfer)}</span>
            {totalBytes !== undefined && <Meter fraction={bytes / totalBytes} tone="busy" />}
          </li>
        )
      })}
    </ul>
  )
}
