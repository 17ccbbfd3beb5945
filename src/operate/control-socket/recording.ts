/** Batches a node's received heartbeats for one recording client. */
import type { Uid } from '../../base/address.js'
import type { BeatEvent } from '../../cluster/diagnostics/heartbeat-recorder.js'
import type { Membership } from '../../cluster/membership.js'

export interface RecordedBeats {
  /** NodeId of this node. */
  readonly observer: string
  /** The heartbeat interval that the observer requests. */
  readonly intervalMs: number
  /** The nodeIds of the heartbeat senders, by uid. */
  readonly subjects: Readonly<Record<Uid, string>>
  readonly events: readonly BeatEvent[]
  /** The number of events dropped because the client was slow. */
  readonly missed: number
}

export interface RecordingLimits {
  readonly recordIntervalMs: number
  readonly recordedEventsMax: number
}

export class Recording {
  private readonly stopBeats: () => void
  private readonly timer: NodeJS.Timeout
  private events: BeatEvent[] = []
  private missed = 0

  /** `canSend` returns false under backpressure, which makes the next batch larger. */
  constructor(
    private readonly cluster: Membership,
    private readonly limits: RecordingLimits,
    canSend: () => boolean,
    send: (beats: RecordedBeats) => void,
  ) {
    this.stopBeats = cluster.operator.recordBeats((event) => this.buffer(event))
    this.timer = setInterval(() => {
      if (this.events.length > 0 && canSend()) send(this.take())
    }, limits.recordIntervalMs).unref()
  }

  /** Drains the buffer. */
  take(): RecordedBeats {
    const [events, missed] = [this.events, this.missed]
    this.events = []
    this.missed = 0
    const uids = new Set(events.map((event) => (event.type === 'beat' ? event.uid : undefined)))
    const { members, self } = this.cluster.state
    const subjects = members.filter(({ uid }) => uids.has(uid)).map(({ uid, nodeId }) => [uid, nodeId])
    const { intervalMs } = this.cluster.detection().set
    return { observer: self.nodeId, intervalMs, subjects: Object.fromEntries(subjects), events, missed }
  }

  stop(): void {
    clearInterval(this.timer)
    this.stopBeats()
  }

  private buffer(event: BeatEvent): void {
    if (this.events.length < this.limits.recordedEventsMax) this.events.push(event)
    else this.missed++
  }
}
