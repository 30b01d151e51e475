import {describeDocuments} from '../helpers/documents.js'

describe('the README', () => describeDocuments(['README.md']))
