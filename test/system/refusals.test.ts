import {playTranscripts} from '../helpers/cli/transcript-tests.js'

/** What commands change and how they end if one of their requests is refused, or its answer is lost. Recorded like the other transcripts. */
describe('transcripts of refusals', () => playTranscripts('refusals'))
