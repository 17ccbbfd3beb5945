/**
 * Estimates the bytes that one heartbeat costs: the frame, its IPv4 and TCP headers (with timestamps), the
 * TCP acknowledgement and its share of the echoes. It ignores the link layer and piggybacking.
 */
import { FRAME_OVERHEAD_BYTES } from '../../wire/frame.js'
import { Heartbeat } from '../../wire/generated/heartbeat.js'

const TCP_IP_BYTES = 20 + 20 + 12

/** An echo has the same size as a heartbeat. */
export function beatBytes(echoEvery: number): number {
  const segment = FRAME_OVERHEAD_BYTES + Heartbeat.sizeOf() + TCP_IP_BYTES
  return (segment + TCP_IP_BYTES) * (1 + 1 / echoEvery)
}
