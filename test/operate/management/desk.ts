/** A management server without HTTP, for a node whose state the test controls. */

import { onTestFinished, vi } from 'vitest'
import type { Membership } from '../../../src/cluster/membership.js'
import type { Outsider } from '../../../src/operate/control-socket/outsider.js'
import { AllowedHosts } from '../../../src/operate/management/allowed-hosts.js'
import { Answers, type ManagementExtras } from '../../../src/operate/management/answers.js'
import { ErrorBoundary } from '../../../src/operate/management/error-boundary.js'
import { SharedEventFeed } from '../../../src/operate/management/event-feed.js'
import type { Reply, Request } from '../../../src/operate/management/exchange.js'
import { Files } from '../../../src/operate/management/files.js'
import { MANAGEMENT_LIMITS, type ManagementLimits } from '../../../src/operate/management/limits.js'
import { Metrics } from '../../../src/operate/management/metrics.js'
import { RequestRouter } from '../../../src/operate/management/router.js'
import { TokenAuth } from '../../../src/operate/management/token-auth.js'
import { recordingLogger } from '../../cluster/support.js'
import { aMember, aState } from '../../support/members.js'
import { TOKEN } from './support.js'

export const ALLOWED = { authorization: `Bearer ${TOKEN}`, 'content-type': 'application/json' }

export function desk(changed: Partial<ManagementLimits> = {}, extras: ManagementExtras = {}) {
  const limits = { ...MANAGEMENT_LIMITS, ...changed }
  const node = {
    self: aMember(1),
    state: aState([aMember(1), aMember(2)]),
    closed: new Promise(() => {}),
    health: () => ({}),
    explain: vi.fn(() => ({})),
    peers: vi.fn(() => []),
    operator: { whatIf: vi.fn(() => []) },
    counters: () => ({ sent: 1 }),
    down: vi.fn(),
    goOnWithout: vi.fn(),
  }
  const outsider = { why: undefined as string | undefined, found: () => true }
  const controlled = {
    name: { cluster: 'orders', nodeId: 'n1' },
    cluster: (): Membership | undefined => node as unknown as Membership,
    outsider: () => outsider as unknown as Outsider,
    leave: () => {},
  }
  const metrics = new Metrics(undefined)
  const { lines, logger } = recordingLogger()
  const boundary = new ErrorBoundary(logger)
  const feed = new SharedEventFeed(limits, boundary)
  const router = new RequestRouter({
    allowedHosts: new AllowedHosts('0.0.0.0', true, undefined, () => false),
    boundary,
    answers: new Answers(controlled, extras, metrics, limits.answerAgeMaxMs),
    auth: new TokenAuth(['the-token-before-it', TOKEN]),
    files: new Files(extras.dashboard),
    feed,
    limits,
    logger,
  })
  onTestFinished(() => feed.end('the test is over'))
  const take = (path: string, more: Partial<Request> = {}) =>
    router.take({ method: 'GET', path, query: '', remote: 'here', headers: {}, ...more })
  const get = (...request: Parameters<typeof take>) => (take(...request) as { reply: Reply }).reply
  const post = (path: string, value: unknown, headers: Request['headers'] = {}) => {
    const outcome = take(path, { method: 'POST', headers: { ...ALLOWED, ...headers } })
    return 'body' in outcome
      ? (outcome.body.take(Buffer.from(JSON.stringify(value))) as Reply)
      : (outcome as { reply: Reply }).reply
  }
  return { node, outsider, controlled, metrics, feed, lines, limits, router, take, get, post }
}
