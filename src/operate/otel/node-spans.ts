/** Spans that tell what a node goes through: while one of them is open, it gets the node's events. */
import type { Attributes, Span, Tracer } from '@opentelemetry/api'
import type { DiagnosticsMessage, ShellEvent, ShellEventType } from '../../cluster/events/events.js'
import type { JoinTrace } from '../../cluster/events/tracing.js'
import { eventText } from '../../cluster/text/events.js'
import type { Uid, UniqueAddress } from '../../core/model/address.js'

/** What may come thousands of times, and would push the rest out of a span, which holds 128 events by default. */
const TOO_MANY: ReadonlySet<ShellEventType> = new Set([
  'broadcast',
  'broadcastsMissed',
  'connectionRejected',
  'deadLetter',
  'handlerFailed',
  'laneRejected',
  'messageDropped',
  'metadataChanged',
])

/** A time in which members are unreachable, as one node sees it. */
interface Outage {
  readonly span: Span
  readonly unreachable: Set<Uid>
}

export class NodeSpans {
  private readonly open = new Map<Uid, Set<Span>>()
  private readonly outages = new Map<Uid, Outage>()

  constructor(private readonly tracer: Tracer) {}

  /** A span with the node's events, until the caller ends it. */
  begin(name: string, node: JoinTrace, subject?: UniqueAddress): Span {
    const attributes = { ...attributesOf(node), ...(subject && { 'skein.member.node_id': subject.nodeId }) }
    const span = this.tracer.startSpan(name, { attributes })
    this.listen(node.uid, span)
    return span
  }

  note({ cluster, nodeId, uid, event }: DiagnosticsMessage): void {
    if (event.type === 'unreachable' && !this.outages.has(uid)) {
      const attributes = attributesOf({ cluster, nodeId, uid })
      const span = this.tracer.startSpan('skein.unreachable', { attributes, root: true })
      this.outages.set(uid, { span, unreachable: new Set() })
      this.listen(uid, span)
    }
    if (!TOO_MANY.has(event.type)) this.tell(uid, event)
    this.follow(uid, event)
  }

  /** Ends what it has begun itself. */
  end(): void {
    for (const { span } of this.outages.values()) span.end()
    this.outages.clear()
    this.open.clear()
  }

  private listen(uid: Uid, span: Span): void {
    const spans = this.open.get(uid) ?? new Set()
    this.open.set(uid, spans.add(span))
  }

  private tell(uid: Uid, event: ShellEvent): void {
    const spans = this.open.get(uid)
    if (spans === undefined) return
    const message = eventText(event).text
    for (const span of spans) {
      if (span.isRecording()) span.addEvent(event.type, { message })
      else spans.delete(span)
    }
    if (spans.size === 0 || isLast(event)) this.open.delete(uid)
  }

  /** An outage ends when everybody is reachable again or removed, or with the node. */
  private follow(uid: Uid, event: ShellEvent): void {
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

/** Nothing more is told under this uid: the node has ended, or goes on as another incarnation. */
function isLast({ type }: ShellEvent): boolean {
  return type === 'closed' || type === 'rejoining'
}

function attributesOf({ cluster, nodeId, uid }: JoinTrace): Attributes {
  return { 'skein.cluster': cluster, 'skein.node_id': nodeId, 'skein.uid': uid }
}
