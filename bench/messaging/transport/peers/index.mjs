// The transports under comparison, called peers. Each is a module that exports:
//   modes           its variants, or ['']; the best one is reported
//   serve({mode, onMessage, onRequest}) -> {address, children?, close}
//   connect(address, {mode}) -> {request(bytes), send(bytes) -> hasRoom, drain(), close(), check?()}
//   missing?()      why it cannot run on this machine
//   modesOf?(kind)  the modes that support this kind of measurement
// The `raw` peer is a C++ program that implements the protocol of worker.mjs itself.

/** In the order in which they run. */
export const PEERS = ['raw', 'net', 'skein', 'skein-net', 'ws', 'uws', 'zeromq', 'grpc', 'nats']

/** Measured only in a suite, or if --peers names them. */
export const FURTHER_PEERS = ['skein-tls', 'tls', 'skein-unix', 'net-unix', 'ws-unix']

/** The npm packages that are alternatives to skein. */
export const NPM_PEERS = ['ws', 'uws', 'zeromq', 'grpc', 'nats']

export const IDLE_PEERS = ['raw', 'net', 'ws', 'skein']

const RAW = { name: 'raw', modes: [''] }

export async function loadPeer(name) {
  return name === 'raw' ? RAW : await import(`./${name}.mjs`)
}

/** The peer, or why it cannot be measured here. */
export async function tryPeer(name) {
  try {
    const peer = await loadPeer(name)
    const reason = await peer.missing?.()
    return reason === undefined ? { peer } : { reason }
  } catch (error) {
    return { reason: String(error.message).split('\n')[0] }
  }
}
