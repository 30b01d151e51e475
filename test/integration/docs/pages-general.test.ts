import {describePages} from '../../helpers/cli/documents.js'

describePages('general')
