// The transport's targets: ratios within a round, and absolute figures for the reference machine.

import { target } from '../../lib/target.mjs'
import { NPM_PEERS } from './peers/index.mjs'

const PACKAGES = 'the nearest package'

/** Returns `{what, bar, value, met}` for each target. `met` is null if it assumes different CPU pinning. */
export function targetsOf(samples, rows, peers, pin) {
  const skein = peers.find(({ name }) => name === 'skein')
  if (skein === undefined) return []
  const rowOf = (kind, bytes) =>
    rows.find((row) => row.peer === 'skein' && row.kind === kind && row.bytes === bytes)
  const pinned = pin === 'same'
  const bars = [
    target('round trip 100 B, p50 to raw', '<= 1.6x', rowOf('rtt', 100)?.ratioRaw, pinned),
    target('round trip 100 B, p50 to net', '<= 1.0x', rowOf('rtt', 100)?.ratioNet, pinned),
    target('round trip 100 B, p99 to net', '<= 1.2x', rowOf('rtt', 100)?.ratioNetP99, pinned),
    target('one way 100 B', '>= 3000000/s', rowOf('oneway', 100)?.msgsPerSecond),
    target('one way 100 B to net', '>= 1.2x', rowOf('oneway', 100)?.ratioNet),
    target(`one way 100 B to ${PACKAGES}`, '>= 6x', nearestPackage(samples, peers, skein, 'oneway')),
    target('requests 100 B, 1000 in flight', '>= 1000000/s', rowOf('window', 100)?.msgsPerSecond),
    target('requests 100 B to net', '>= 1.4x', rowOf('window', 100)?.ratioNet),
    target(`requests 100 B to ${PACKAGES}`, '>= 4x', nearestPackage(samples, peers, skein, 'window')),
    target('64 KiB in both directions to net', '>= 1.2x', rowOf('window', 65_536)?.ratioNet),
    target('CPU of 100 B messages, one way, to net', '<= 0.7x', rowOf('oneway', 100)?.ratioNetCpu),
    target('CPU of 100 B requests, 1000 in flight, to net', '<= 0.7x', rowOf('window', 100)?.ratioNetCpu),
  ]
  return bars.filter((entry) => entry !== undefined)
}

/** The smallest ratio to any of the packages. */
function nearestPackage(samples, peers, skein, kind) {
  const ratios = peers
    .filter(({ name }) => NPM_PEERS.includes(name))
    .map((peer) => samples.ratio(kind, 100, skein, peer))
    .filter((ratio) => ratio !== null)
  return ratios.length === 0 ? undefined : Math.min(...ratios)
}
