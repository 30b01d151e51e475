import {describePages} from '../../helpers/documents.js'

describePages('general')
