import {testOddNames} from '../../helpers/autopilot/odd-names.js'

describe('names that are not UTF-8, in archives', () => testOddNames('files'))

describe('names that are not UTF-8, in a file list of version 0.15.0', () => testOddNames('released'))
