import {execFileSync} from 'node:child_process'
import {fileURLToPath} from 'node:url'
import {expect} from 'chai'
import {demo} from '../../src/simulator/fixtures/demo.js'
import {startCluster} from '../helpers/proxmox/cluster.js'
import {buildWholeCluster, ODD_GUESTS} from '../helpers/resources/whole-cluster.js'

const SCHEMA = fileURLToPath(new URL('../../docs/resources.schema.json', import.meta.url))

const VALIDATE = `
import json, sys, jsonschema
schema = json.load(open(sys.argv[1]))
jsonschema.Draft7Validator.check_schema(schema)
validator = jsonschema.Draft7Validator(schema)
print(json.dumps([document for document in json.load(sys.stdin) if not validator.is_valid(document)]))
`

function invalidAmong(documents: readonly object[]): unknown {
  const input = JSON.stringify(documents)
  return JSON.parse(execFileSync('/usr/bin/python3', ['-c', VALIDATE, SCHEMA], {encoding: 'utf8', input}))
}

describe("the JSON Schema of resource files in Python's validator", () => {
  for (const [name, fixture] of Object.entries({'a cluster with every kind': demo, 'unusual guests': ODD_GUESTS})) {
    it(`accepts the export of ${name}, and rejects mistakes`, async () => {
      const cluster = await startCluster({fixture, pveVersion: '9.2'})
      try {
        if (fixture === demo) await buildWholeCluster(cluster)

        const exported = (await cluster.run(['export', '--json'])).json() as object[]
        expect(exported).to.have.length.above(10)
        const mistakes = [
          {kind: 'vm', name: 'web', cpus: 2},
          {kind: 'vm', name: 'web', disks: {scsi0: '8G'}},
          {kind: 'group'},
        ]
        expect(invalidAmong([...exported, ...mistakes])).to.deep.equal(mistakes)
      } finally {
        await cluster.stop()
      }
    })
  }
})
