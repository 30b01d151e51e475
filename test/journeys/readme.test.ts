import {describeDocuments} from '../helpers/cli/documents.js'

describe('the README', () => describeDocuments(['README.md']))
