import {testOddNames} from '../helpers/autopilot/odd-names.js'

describe('names that are not UTF-8, in restic', () => testOddNames('restic'))
