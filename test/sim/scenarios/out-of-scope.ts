/**
 * Scenario numbers refer to a list of 105 cases derived from Akka's cluster and remoting tests. This file
 * gives the reason for each number that has no test.
 */
export const OUT_OF_SCOPE: Readonly<Record<number, string>> = {
  12: 'a new data centre is founded like a cluster, and waits for no other one',
  22: 'heartbeats are asked for by the observer: test/transport/contract/watch-contract.ts',
  25: 'no gossip crosses data centres: each node follows one member of each',
  28: 'the detector: test/transport/detectors/phi-akka.test.ts',
  29: 'the live node has no deadline detector',
  77: 'the handshake: test/transport/contract/dialling-contract.ts',
  78: 'the handshake: test/transport/contract/refusal-contract.ts',
  79: 'the handshake: test/transport/contract/link-contract.ts',
  80: 'the handshake: test/transport/contract/dialling-contract.ts',
  85: 'idle lanes: test/transport/data/pool.test.ts',
  92: 'messages and membership have no common order: a message has its own answer',
  93: 'frames: test/transport/frame-buffer.test.ts',
  94: 'TLS: test/transport/tls.slow.io.test.ts',
  95: 'there is no untrusted mode: every admitted node is trusted',
  96: 'queues: test/transport/data, test/messaging',
  97: 'messages that cannot be read or are too large: test/messaging',
  98: 'bootstrap by discovery',
  99: 'bootstrap by discovery',
  100: 'bootstrap by discovery',
  101: 'bootstrap by discovery',
  102: 'management over HTTP',
  103: 'management over HTTP',
  104: 'singletons: test/services/units',
  105: 'sharding: test/services/units',
}
