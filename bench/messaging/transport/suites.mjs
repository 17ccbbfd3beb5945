// Short comparisons for TLS and Unix sockets, each with its own peers, measurements and targets.
import { target } from '../../lib/target.mjs'

const RTT = { kind: 'rtt', bytes: 100 }
const ONE_WAY = { kind: 'oneway', bytes: 100 }
const REQUESTS = { kind: 'window', bytes: 100 }
const BOTH_WAYS = { kind: 'window', bytes: 65_536 }

const TITLES = new Map([
  [RTT, 'round trip 100 B, p50'],
  [ONE_WAY, 'one way 100 B'],
  [REQUESTS, 'requests 100 B'],
  [BOTH_WAYS, '64 KiB in both directions'],
])

/**
 * Each target is [measurement, peer to compare `subject` with, limit]. Without a limit, the ratio is only
 * reported.
 */
export const SUITES = {
  tls: {
    subject: 'skein-tls',
    peers: ['skein', 'skein-tls', 'tls'],
    cells: [RTT, ONE_WAY, REQUESTS],
    bars: [
      [RTT, 'skein', '<= 1.25x'],
      [RTT, 'tls', '<= 1.0x'],
      [ONE_WAY, 'tls', '>= 1.5x'],
      [REQUESTS, 'tls', '>= 1.5x'],
      [ONE_WAY, 'skein'],
      [REQUESTS, 'skein'],
    ],
  },
  unix: {
    subject: 'skein-unix',
    peers: ['skein', 'skein-unix', 'net-unix', 'ws-unix'],
    cells: [RTT, ONE_WAY, BOTH_WAYS],
    bars: [
      [RTT, 'skein', '<= 0.92x'],
      [ONE_WAY, 'skein', '>= 1.2x'],
      [BOTH_WAYS, 'skein', '>= 1.8x'],
      ...['net-unix', 'ws-unix'].flatMap((other) => [RTT, ONE_WAY, BOTH_WAYS].map((cell) => [cell, other])),
    ],
  },
}

export function suiteTargets({ subject, bars }, samples, peers) {
  const peerOf = (name) => peers.find((peer) => peer.name === name) ?? { name, modes: [] }
  return bars.flatMap(([cell, other, text]) => {
    const ratio = samples.ratio(cell.kind, cell.bytes, peerOf(subject), peerOf(other))
    const judged = target(
      `${TITLES.get(cell)}: ${subject} to ${other}`,
      text ?? '>= 0x',
      ratio,
      text !== undefined,
    )
    return judged === undefined ? [] : [{ ...judged, bar: text ?? '' }]
  })
}
