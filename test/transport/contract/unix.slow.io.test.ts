/**
 * The parts of the contract that concern lanes between two nodes, once more with those lanes on Unix sockets.
 */
import { describe, expect } from 'vitest'
import { nativeAvailable } from '../../../src/transport/native/load.js'
import { createNativeTransport } from '../../../src/transport/native/native-transport.js'
import { createNetTransport } from '../../../src/transport/net/net-transport.js'
import type { Transport, TransportOptions } from '../../../src/transport/transport.js'
import type { Harness } from './harness.js'
import { laneContract } from './lane-contract.js'
import { laneStreamContract } from './lane-stream-contract.js'
import { realHarness } from './real-harness.js'
import { contractParts } from './transport-contract.js'

type Factory = (options: TransportOptions) => Transport

/** Alternates between transport kinds, and fails the test if a lane stays on TCP. */
function onUnixSockets(kinds: readonly Factory[]): Harness {
  const made: Transport[] = []
  const harness = realHarness((options) => {
    made.push(kinds[made.length % kinds.length]!({ ...options, unixSockets: true }))
    return made.at(-1)!
  }, false)
  return {
    ...harness,
    dispose: async () => {
      await harness.dispose()
      const counters = made.flatMap((transport) => Object.entries(transport.counters()))
      expect(counters.filter(([name, count]) => name.startsWith('lanesNotMoved') && count > 0)).toEqual([])
    },
  }
}

const hasNative = nativeAvailable() || process.env['SKEIN_REQUIRE_NATIVE'] === '1'

describe.runIf(process.platform === 'linux')('lanes on Unix sockets', () => {
  describe('net', () => {
    contractParts(() => onUnixSockets([createNetTransport]), [laneContract, laneStreamContract])
  })
  describe.runIf(hasNative)('native', () => {
    contractParts(() => onUnixSockets([createNativeTransport]), [laneContract, laneStreamContract])
  })
  describe.runIf(hasNative)('native and net', () => {
    contractParts(() => onUnixSockets([createNativeTransport, createNetTransport]), [laneContract])
  })
})
