import AutopilotBackupTest from './backup/test.js'

/** The former name of `autopilot backup test`. */
export default class AutopilotRestoreTest extends AutopilotBackupTest {
  static override hidden = true
}
