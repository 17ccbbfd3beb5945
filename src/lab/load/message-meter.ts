/**
 * Counts the bytes that the nodes of this process send on data lanes, by message type and by node. It wraps the
 * methods that queue them, so production nodes need no instrumentation.
 */
import type { Payload } from '../../messaging/bytes.js'
import { reportedTopic } from '../../messaging/dispatch/dead-letters.js'
import { UNIT_TOPIC, WARM_UP_TOPIC } from '../../messaging/dispatch/topics.js'
import { FrameWriter } from '../../messaging/peers/frame-writer.js'
import type { PeerLink } from '../../messaging/peers/peer-link.js'
import type { Link } from '../../messaging/ports.js'
import { StreamWriter } from '../../messaging/streams/stream-writer.js'
import { unitLabel } from '../../services/units/delivery/call-labels.js'
import { DATA_OVERHEAD_BYTES, DataKind } from '../../wire/data-frame.js'
import type { MessageBytes } from './host-protocol.js'
import { Sums } from './sums.js'

/** Names a message by its topic, and by its unit or published topic if it has one. */
export function messageTypeOf(topic: string, payload: Payload): string {
  if (typeof payload === 'string') return topic
  const name = reportedTopic(topic, payload)
  return topic === UNIT_TOPIC ? unitLabel(name) : name
}

export class MessageMeter {
  private readonly byType = Sums.ofTypes()
  private readonly byNode = new Sums()

  /** Must be called only once in a process. */
  install(): void {
    const meter = this
    const links = FrameWriter.prototype as PeerLink
    const [postFast, postAny] = [links['postFast'], links['postAny']]
    const { postStraight } = links
    const { writeData } = StreamWriter.prototype
    const frame = StreamWriter.prototype['frame']
    links.postStraight = function (...args) {
      const isWritten = postStraight.apply(this, args)
      if (isWritten) meter.posted(this, args[0] & 0xff, args[1], args[3])
      return isWritten
    }
    links['postFast'] = function (...args) {
      const isQueued = postFast.apply(this, args)
      if (isQueued) meter.posted(this, args[0], args[1], args[3])
      return isQueued
    }
    links['postAny'] = function (...args) {
      const lane = postAny.apply(this, args)
      meter.posted(this, args[0], args[1], args[3])
      return lane
    }
    StreamWriter.prototype.writeData = function (stream, bytes, from, to) {
      writeData.call(this, stream, bytes, from, to)
      meter.add(this['link'], stream.topic, to - from)
    }
    StreamWriter.prototype['frame'] = function (stream, values, bytesMax) {
      const bytes = frame.call(this, stream, values, bytesMax)
      meter.add(this['link'], stream.topic, bytes)
      return bytes
    }
  }

  begin(): void {
    this.byType.clear()
    this.byNode.clear()
  }

  bytes(): MessageBytes {
    return { byType: this.byType.descending(), byNode: this.byNode.descending() }
  }

  private posted(link: Link, kind: number, topic: string, payload: Payload): void {
    // A response does not name its unit.
    const type = kind === DataKind.response ? topic : messageTypeOf(topic, payload)
    this.add(link, type, DATA_OVERHEAD_BYTES + Buffer.byteLength(payload))
  }

  private add({ endpoint: { self }, sender: peer }: Link, type: string, bytes: number): void {
    if (self === undefined || self.uid === peer.uid || type === WARM_UP_TOPIC) return
    this.byType.add(type, bytes)
    this.byNode.add(self.nodeId, bytes)
    this.byNode.add(peer.nodeId, bytes)
  }
}
