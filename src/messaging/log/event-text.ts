/** The log lines for the events of calls and connections, which members and standalone transports share. */
import { formatAddress, isDialable, type UniqueAddress } from '../../base/address.js'
import type { Logger } from '../../base/options/types.js'
import { certificateText } from '../../transport/text/certificates.js'
import { CERTIFICATE_RULES, secretsText } from '../../transport/text/secrets.js'
import type { TransportEvent } from '../../transport/transport.js'
import { UPGRADE_STEP } from '../../wire/previous-release.js'
import type { MessagingEvent } from '../endpoint.js'
import { stallText } from '../peers/stalled-lanes.js'
import type { DeadLetter } from '../types.js'
import { signatureOf } from './error-signature.js'

export interface EventText {
  readonly level: keyof Logger
  readonly text: string
}

/** The kind of node that logs. Some remedies differ without a cluster. */
export type NodeKind = 'member' | 'transport'

type BadInput = Extract<TransportEvent, { type: 'badInput' }>

export interface ConnectionRejected extends Omit<BadInput, 'type' | 'peer'> {
  readonly type: 'connectionRejected'
  readonly node?: UniqueAddress
}

export type CallEvent = MessagingEvent | ConnectionRejected | Extract<TransportEvent, { type: 'gated' }>

type EventOf<T> = Extract<CallEvent, { type: T }>

export function connectionRejected({ peer, secrets, ...rest }: BadInput): ConnectionRejected {
  if (peer === undefined || secrets === undefined) return { ...rest, type: 'connectionRejected' }
  const { uid, nodeId, address } = peer
  return { ...rest, type: 'connectionRejected', node: { uid, nodeId, address }, secrets }
}

/** Formats a node as `nodeId (host:port)`, or as its ID alone if that is its address, or it does not listen. */
export function nodeText(node: UniqueAddress): string {
  const address = formatAddress(node.address)
  // A peer that has never answered has no ID.
  if (node.nodeId === '') return address
  return node.nodeId === address || !isDialable(node.address) ? node.nodeId : `${node.nodeId} (${address})`
}

export function callEventText(event: CallEvent, kind: NodeKind): EventText {
  switch (event.type) {
    case 'gated':
      return redialText(event)
    case 'connectionRejected':
      return warn(rejectedText(event, kind))
    case 'deadLetter':
      return {
        level: ['closed', 'undone'].includes(event.reason) ? 'debug' : 'warn',
        text: deadLetterText(event, kind),
      }
    case 'handlerFailed':
      return warn(
        `the handler of ${JSON.stringify(event.topic)} failed for ${nodeText(event.from)}: ${thrownText(event.error)}`,
      )
    default:
      return laneText(event)
  }
}

function thrownText(error: unknown): string {
  try {
    return String(error)
  } catch {
    return signatureOf(error).message
  }
}

function laneText(event: EventOf<'laneStalled' | 'laneRecovered' | 'laneRejected'>): EventText {
  if (event.type === 'laneStalled') return warn(stallText(event))
  if (event.type === 'laneRecovered') return info(stallText(event))
  const lane = event.isSystem === true ? 'system' : event.lane
  return warn(
    `the ${lane} lane of ${nodeText(event.peer)} was closed: ${event.reason}; it will reopen on demand`,
  )
}

function redialText({ address, reason, attempts, retryInMs, lookupFailure }: EventOf<'gated'>): EventText {
  const text = `cannot connect to ${formatAddress(address)} (${reason}, attempt ${attempts}); retrying in ${Math.round(retryInMs)} ms`
  if (lookupFailure !== undefined) {
    // A name that does not exist is normal while its node is starting.
    const level = lookupFailure === 'ENOTFOUND' ? 'info' : 'warn'
    return { level, text: `${text}. The DNS lookup of ${address.host} failed (${lookupFailure})` }
  }
  return { level: attempts === 1 ? 'info' : 'debug', text }
}

/** A node without TLS reads a TLS handshake as a malformed frame. */
const REJECTION_HINTS: Partial<Record<ConnectionRejected['reason'], string>> = {
  badMagic: '. If the peer is a skein node, enable `tls` on all nodes or on none',
  frameTooLarge: '. If the peer is a skein node, enable `tls` on all nodes or on none',
  unauthenticated: `. With \`tls\`, ${CERTIFICATE_RULES}`,
  versionUnsupported: `. ${UPGRADE_STEP}`,
}

export const PORT_NAMES: Readonly<Record<NodeKind, string>> = {
  member: 'the cluster port',
  transport: 'the port for calls',
}

function rejectedText(event: ConnectionRejected, kind: NodeKind): string {
  const { remote, reason, node, secrets } = event
  if (event.isHttp === true)
    return `an HTTP request from ${remote} was closed: this is ${PORT_NAMES[kind]}. Point health checks at /health/ready on the management port, or use a TCP check`
  const fault = certificateText(event)
  if (fault !== undefined) return `a connection with ${remote} was closed: ${fault}`
  if (reason === 'tooManyConnections')
    return `a connection from ${remote} was closed: ${reason}; this process is out of file descriptors, or too many peers are connecting at once`
  if (node !== undefined && secrets !== undefined)
    return `no link to ${nodeText(node)} via ${remote}: ${secretsText(secrets)}`
  if (kind === 'transport' && reason === 'clusterMismatch')
    return `a connection from ${remote} was closed: its \`name\` differs from that of this node; give both the same \`name\``
  const effect = kind === 'member' ? '; membership is unaffected' : ''
  return `a connection from ${remote} was closed: ${reason}${effect}${REJECTION_HINTS[reason] ?? ''}`
}

/** The application's name for a topic: `"orders"`, `topic "orders"` for a publication, or `unit "orders"`. */
export function topicText(topic: string): string {
  const [, kind, name] = /^skein:(topic|unit)\/(.*)$/s.exec(topic) ?? []
  return name === undefined ? JSON.stringify(topic) : `${kind} ${JSON.stringify(name)}`
}

/** What happened to the messages. `peer` is the formatted peer of the letter. */
export function fateText({ reason }: DeadLetter, peer: string, verb: 'was' | 'were'): string {
  if (reason === 'noHandler') return `from ${peer} found no handler`
  if (reason === 'undone') return `${verb} dropped by the undo of a handler`
  return `to ${peer} ${verb} not delivered: ${reason}`
}

/** The address is empty for a unit that has no owner, or whose owner is no longer a member. */
export function letterPeerText({ peer }: DeadLetter): string {
  return peer.address.host === '' ? peer.nodeId || 'a unit without an owner' : nodeText(peer)
}

const NO_HANDLER_REMEDIES: Readonly<Record<NodeKind, string>> = {
  member: 'register handlers in `setup`, before the node joins',
  transport: 'check the name, and register handlers in `setup`',
}

function deadLetterText(letter: DeadLetter, kind: NodeKind): string {
  const { count, bytes, topic, reason } = letter
  const details = `${topic === '' ? '' : `${topicText(topic)}, `}${bytes} bytes`
  const fate = fateText(letter, letterPeerText(letter), count === 1 ? 'was' : 'were')
  const text = `${count === 1 ? 'a message' : `${count} messages`} (${details}) ${fate}`
  if (reason === 'noHandler') return `${text}; ${NO_HANDLER_REMEDIES[kind]}`
  const maybe = letter.maybeDelivered ? `; ${count === 1 ? 'it' : 'some'} may have been delivered` : ''
  const isPublished = reason === 'outboxFull' && topic.startsWith('skein:topic/')
  const advice = isPublished ? ". Await the topic's drain() while its writableNeedDrain is true" : ''
  return `${text}${maybe}${advice}`
}

export function info(text: string): EventText {
  return { level: 'info', text }
}

export function warn(text: string): EventText {
  return { level: 'warn', text }
}
