import {playTranscripts} from '../../helpers/cli/transcript-tests.js'

/**
 * Commands on the demo cluster, what they changed there and what they answered, one file per topic. To add one, write `$ proxmox …` into a file; to record what is
 * missing or has changed: `RECORD=1 npx mocha test/integration/transcripts/transcripts.test.ts`, and read the difference.
 */
describe('transcripts', () => playTranscripts('others'))
