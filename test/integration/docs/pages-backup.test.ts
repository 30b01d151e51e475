import {describePages} from '../../helpers/documents.js'

describePages('backup')
