import {expect} from 'chai'
import {detailView} from '../../../../../src/autopilot/cli/output/update-check.js'
import {renderTable} from '../../../../../src/cli/output/table.js'

describe('the table of update --check', () => {
  it('keeps the versions at 80 columns, and prints a long reason below with its image', () => {
    const reason = 'the container app keeps personal files outside its mounts, and needs a mount at /app/uploads'
    const rows = [
      {service: 'app', name: 'app:2', installed: '2.0.1', available: '2.0.2', state: 'refused', reason} as const,
    ]
    const columns = detailView(rows).columns!.filter((column) => column.default !== false)
    const table = renderTable(rows, columns, {header: true, maxWidth: 80})
    expect(table).to.match(/^app +app:2 +2\.0\.1 +2\.0\.2 +refused\n\napp:2: the container app/m)
    expect(table.split('\n').filter((line) => line.length > 80)).to.deep.equal([])
  })
})
