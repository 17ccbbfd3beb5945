/**
 * Assigns failed dials, rejected connections, dead letters and handler errors to their series of repeats.
 *
 * A member has a series for each peer. The callers of a standalone transport come and go without limit, so there
 * each peer is only a variant.
 */
import { formatAddress } from '../../base/address.js'
import type { MessagingEvent } from '../endpoint.js'
import type { DeadLetter } from '../types.js'
import { signatureOf } from './error-signature.js'
import {
  type CallEvent,
  type ConnectionRejected,
  fateText,
  letterPeerText,
  type NodeKind,
  PORT_NAMES,
  topicText,
} from './event-text.js'
import type { Series } from './repeats.js'

export const DIAL_WINDOW_MS = 30_000
const DEAD_LETTER_WINDOW_MS = 10_000
const PROBE_WINDOW_MS = 600_000
const ERROR_WINDOW_MS = 10_000
const LATER_ERROR_WINDOW_MS = 60_000

export function callSeries(event: CallEvent, kind: NodeKind): Series | undefined {
  if (event.type === 'gated') {
    const why = event.lookupFailure === undefined ? event.reason : `DNS lookup: ${event.lookupFailure}`
    const describe = (count: number) =>
      `${count} more connection attempt(s) to ${formatAddress(event.address)} failed (${why})`
    return { level: 'info', windowMs: DIAL_WINDOW_MS, describe }
  }
  if (event.type === 'handlerFailed') return errorSeries(event)
  if (event.type === 'connectionRejected') return rejectionSeries(event, kind)
  return event.type === 'deadLetter' && event.reason !== 'closed' ? deadLetterSeries(event, kind) : undefined
}

/** The entities of a sharded type count as one subject. */
function withoutEntity(topic: string): string {
  return topic.replace(/^(skein:unit\/[^#]*)#.*$/s, '$1')
}

function errorSeries({ topic, error }: Extract<MessagingEvent, { type: 'handlerFailed' }>): Series {
  const source = topicText(withoutEntity(topic))
  const { origin, message, pattern } = signatureOf(error)
  return {
    level: 'warn',
    windowMs: ERROR_WINDOW_MS,
    laterWindowMs: LATER_ERROR_WINDOW_MS,
    key: `${source} ${origin}`,
    variant: pattern,
    describe: (count) =>
      `the handler of ${source} failed ${count} more time(s), most recently with ${message}`,
  }
}

function deadLetterSeries(letter: DeadLetter, kind: NodeKind): Series {
  const peer = letterPeerText(letter)
  const fate = fateText(letter, kind === 'member' ? peer : `peers such as ${peer}`, 'were')
  const describe = (count: number, topics = '') => `${count} more message(s) (${topics}) ${fate}`
  const topic = withoutEntity(letter.topic)
  const subject = topic === '' ? 'other topics' : topicText(topic)
  const shared = kind === 'transport' && { key: `deadLetter ${letter.reason}`, variant: peer }
  return {
    level: 'warn',
    windowMs: DEAD_LETTER_WINDOW_MS,
    describe,
    subject,
    weight: letter.count,
    ...shared,
  }
}

/** The rejections that health checks and scans cause. They come from many hosts, often a minute apart. */
const PROBE_REASONS: ReadonlySet<string> = new Set([
  'frameTooLarge',
  'frameTooShort',
  'badMagic',
  'truncatedFrame',
  'handshakeTimeout',
  'tooManyConnections',
])

function rejectionSeries(event: ConnectionRejected, kind: NodeKind): Series {
  const { reason, certificate, secrets, node, remote } = event
  const what = event.isHttp === true ? 'HTTP request(s)' : 'connection(s)'
  const why = event.isHttp === true ? '' : ` (${[reason, certificate ?? secrets].filter(Boolean).join(', ')})`
  if (PROBE_REASONS.has(reason) || certificate === 'missing') {
    const describe = (count: number) => `closed ${count} more ${what} to ${PORT_NAMES[kind]}${why}`
    return { level: 'warn', windowMs: DIAL_WINDOW_MS, laterWindowMs: PROBE_WINDOW_MS, describe }
  }
  const host = remote.replace(/:\d+$/, '')
  const peer = kind === 'member' ? (node?.nodeId ?? host) : `peers such as ${host}`
  const describe = (count: number) => `closed ${count} more ${what} with ${peer}${why}`
  const shared = kind === 'transport' && { key: `rejected${why}`, variant: host }
  return { level: 'warn', windowMs: DIAL_WINDOW_MS, describe, ...shared }
}
