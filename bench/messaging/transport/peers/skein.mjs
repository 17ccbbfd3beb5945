// skein's public API on the native transport, over TCP as the other peers are.
import * as skein from '../../../../dist/entries/index.js'

const { createTransport } = skein

const ECHO = 'echo'
const SINK = 'sink'
/** Keeps idle lanes open while their memory is measured. */
const LANE_IDLE_MS = 600_000

export const name = 'skein'
export const { modes, missing, serve, connect } = peerOn('native')

/** The peer on one of skein's transports; `more` gives further options. */
export function peerOn(transport, more = () => ({})) {
  const options = () => ({
    transport,
    unixSockets: false,
    messaging: { laneIdleMs: LANE_IDLE_MS },
    ...more(),
  })
  const start = () => createTransport({ listen: '127.0.0.1:0', ...options() })
  return {
    modes: [''],
    missing: () => (typeof createTransport === 'function' ? undefined : 'this build has no createTransport'),
    async serve({ onMessage, onRequest }) {
      const node = await start()
      node.handle(ECHO, onRequest)
      node.handle(SINK, onMessage)
      return { address: `${node.address.host}:${node.address.port}`, close: () => node.close() }
    },
    async connect(address) {
      const node = await start()
      const peer = node.peer(address)
      return {
        request: (bytes) => peer.request(ECHO, bytes),
        send: (bytes) => peer.send(SINK, bytes),
        drain: () => peer.drain(),
        close: () => node.close(),
        check: () => expectLanes(node, options().unixSockets ? 'unix' : 'tcp'),
      }
    },
  }
}

/** Fails if a lane uses a different kind of socket than the peer's name says. */
function expectLanes(node, wanted) {
  const other = node
    .peers()
    .flatMap(({ lanes = [] }) => lanes)
    .find(({ over }) => over !== wanted)
  if (other !== undefined) throw new Error(`a lane is not on ${wanted}: ${JSON.stringify(other)}`)
}
