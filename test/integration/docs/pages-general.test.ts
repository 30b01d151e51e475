import {describeDocuments, describePages} from '../../helpers/cli/documents.js'

describePages('general')

describe('the skill for coding agents', () => describeDocuments(['skills/homelab/SKILL.md']))
