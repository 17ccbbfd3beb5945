/**
 * Spans for joins, leaves and outages. Except for frequent ones, a node's events are attached to its open
 * spans.
 */
import type { Attributes, Span, Tracer } from '@opentelemetry/api'
import type { Uid, UniqueAddress } from '../../base/address.js'
import type { DiagnosticsMessage, ShellEvent, ShellEventType } from '../../cluster/events/events.js'
import type { JoinTrace } from '../../cluster/events/tracing.js'
import { eventText } from '../../cluster/text/events.js'

/** Frequent events are skipped, because a span holds only 128 events by default. */
const FREQUENT_EVENTS: ReadonlySet<ShellEventType> = new Set([
  'broadcast',
  'broadcastsMissed',
  'connectionRejected',
  'deadLetter',
  'handlerFailed',
  'laneRejected',
  'messageDropped',
  'metadataChanged',
])

/** A period in which a node sees unreachable members. */
interface Outage {
  readonly span: Span
  readonly unreachable: Set<Uid>
}

export class NodeSpans {
  private readonly open = new Map<Uid, Set<Span>>()
  private readonly outages = new Map<Uid, Outage>()

  constructor(private readonly tracer: Tracer) {}

  /** Starts a span that collects the node's events. The caller must end it. */
  begin(name: string, node: JoinTrace, subject?: UniqueAddress): Span {
    const attributes = { ...attributesOf(node), ...(subject && { 'skein.member.node_id': subject.nodeId }) }
    const span = this.tracer.startSpan(name, { attributes })
    this.collectEventsIn(node.uid, span)
    return span
  }

  note({ cluster, nodeId, uid, event }: DiagnosticsMessage): void {
    if (event.type === 'unreachable' && !this.outages.has(uid)) {
      const attributes = attributesOf({ cluster, nodeId, uid })
      const span = this.tracer.startSpan('skein.unreachable', { attributes, root: true })
      this.outages.set(uid, { span, unreachable: new Set() })
      this.collectEventsIn(uid, span)
    }
    if (!FREQUENT_EVENTS.has(event.type)) this.addSpanEvent(uid, event)
    this.updateOutage(uid, event)
  }

  /** Ends the outage spans. */
  end(): void {
    for (const { span } of this.outages.values()) span.end()
    this.outages.clear()
    this.open.clear()
  }

  private collectEventsIn(uid: Uid, span: Span): void {
    const spans = this.open.get(uid) ?? new Set()
    this.open.set(uid, spans.add(span))
  }

  private addSpanEvent(uid: Uid, event: ShellEvent): void {
    const spans = this.open.get(uid)
    if (spans === undefined) return
    const message = eventText(event).text
    for (const span of spans) {
      if (span.isRecording()) span.addEvent(event.type, { message })
      else spans.delete(span)
    }
    if (spans.size === 0 || isLast(event)) this.open.delete(uid)
  }

  /** An outage ends when all its members have recovered or were removed, or when the incarnation ends. */
  private updateOutage(uid: Uid, event: ShellEvent): void {
    const outage = this.outages.get(uid)
    if (outage === undefined) return
    const { span, unreachable } = outage
    if (event.type === 'unreachable') for (const member of event.members) unreachable.add(member.uid)
    else if (event.type === 'reachable') for (const member of event.members) unreachable.delete(member.uid)
    else if (event.type === 'memberRemoved') unreachable.delete(event.member.uid)
    else if (!isLast(event)) return
    if (unreachable.size > 0 && !isLast(event)) return
    span.end()
    this.outages.delete(uid)
  }
}

/** True for the last event of an incarnation. */
function isLast({ type }: ShellEvent): boolean {
  return type === 'closed' || type === 'rejoining'
}

function attributesOf({ cluster, nodeId, uid }: JoinTrace): Attributes {
  return { 'skein.cluster': cluster, 'skein.node_id': nodeId, 'skein.uid': uid }
}
