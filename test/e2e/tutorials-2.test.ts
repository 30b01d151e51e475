import {describeDocsShard} from '../helpers/documents.js'

describeDocsShard(2)
