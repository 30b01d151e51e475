import {describeDocsShard} from '../helpers/documents.js'

describeDocsShard(3)
