import {healthStep, nextStep} from '../../../src/autopilot/core/alert.js'
import type {Autopilot} from '../../../src/autopilot/core/autopilot.js'
import type {Monitored} from '../../../src/autopilot/core/settings/monitored.js'
import type {NotificationEvent, ProblemEvent, Severity} from '../../../src/autopilot/core/settings/notification.js'
import {withCauses} from '../../../src/autopilot/problems/causes.js'
import {recovered, type Ledger} from '../../../src/autopilot/problems/ledger.js'
import {audibleOccurrences, severityOf, type Report} from '../../../src/autopilot/problems/problem.js'
import {healthSubject, serviceSubject, type SubjectId} from '../../../src/autopilot/problems/subject.js'
import {homelab} from '../../../src/domain/text/advice.js'

export function backupFailed(service: string, text: string): Report {
  const step = nextStep('To see more', homelab`autopilot status ${service}`)
  return {subject: serviceSubject('backup', service), code: 'backup_failed', text, reason: text, nextStep: step}
}

export function outageOf(item: Monitored, text: string, code: ProblemEvent = 'service_down'): Report {
  return {subject: healthSubject(item), code, text, nextStep: healthStep(item)}
}

/** Reports a problem that has just happened. */
export function raise(autopilot: Autopilot, report: Report): void {
  autopilot.ledger.report([], [withCauses(autopilot, {...report, isNew: true})])
}

export function repair({ledger}: Autopilot, subject: SubjectId, text: string): void {
  ledger.report([subject], [], recovered(text))
}

/** A change of the ledger, or an announcement. `dismissed` is an end without an all-clear. */
export interface News {
  readonly event: NotificationEvent | 'dismissed'
  readonly name: string
  readonly text: string
  readonly severity?: Severity
  readonly nextStep?: string
}

/** Tells a listener of each change that can lead to a message, except for the successes of runs, which are announced. */
export function followLedger(ledger: Ledger, listener: (news: News) => void): void {
  const report = Object.getPrototypeOf(ledger).report.bind(ledger) as Ledger['report']
  ledger.report = (scope, current, ending) => {
    const latest = ({subject}: Report) => {
      const problem = ledger.find(subject)
      return problem && audibleOccurrences(problem).at(-1)
    }

    const before = current.map(latest)
    const ended = report(scope, current, ending)
    for (const {closed, subject} of ended.filter((problem) => audibleOccurrences(problem).length > 0)) {
      const {event = 'dismissed', text} = closed!
      if (event === 'dismissed' || event === 'service_recovered') {
        listener({event, name: subject.name, text: String(text)})
      }
    }

    for (const [index, reported] of current.entries()) {
      const news = latest(reported)
      if (news === undefined || news.at === before[index]?.at) continue

      const texts = {name: reported.subject.name, text: String(news.text), nextStep: String(news.nextStep)}
      listener({...texts, event: news.code, severity: severityOf(news)})
    }

    return ended
  }
}
