import type {TaskSummary} from '../../domain/task/task.js'
import type {Column} from '../output/columns.js'
import {asTime, asUptime} from '../output/human.js'

export const taskColumns: readonly Column<TaskSummary>[] = [
  {key: 'shortId', header: 'TASK', whole: true, default: false, terminal: {default: true}},
  {key: 'startedAt', header: 'STARTED', format: asTime},
  {key: 'node', rank: 1},
  {key: 'description', default: false, terminal: {default: true}},
  {key: 'type', terminal: {default: false}},
  {key: 'id', header: 'ID', terminal: {default: false}},
  {key: 'vmid', header: 'VMID', default: false},
  {key: 'user', rank: 3},
  {key: 'state'},
  {key: 'durationSeconds', header: 'TOOK', format: asUptime, align: 'right', rank: 2},
  {key: 'endedAt', header: 'ENDED', format: asTime, default: false},
  {key: 'outcome', default: false},
  {key: 'exitStatus', default: false},
  {key: 'upid', header: 'UPID', whole: true, terminal: {default: false}},
]
