import {expect} from 'chai'
import {warning} from '../../../../src/domain/audit/finding.js'
import {ignoreRuleText, isIgnored, parseIgnoreRule, ruleFor} from '../../../../src/domain/audit/ignore.js'
import {expectOk} from '../../../helpers/result.js'

describe('ignore rules of the audit', () => {
  it('an ignored bind mount does not hide another one', () => {
    const mount = (path: string) => warning('host-data', 'not in the backup', {paths: [path]})
    const rule = expectOk(parseIgnoreRule(ignoreRuleText(ruleFor(mount('/srv/media')))))
    expect(isIgnored([rule], mount('/srv/media'))).to.equal(true)
    expect(isIgnored([rule], mount('/srv/photos'))).to.equal(false)
  })
})
