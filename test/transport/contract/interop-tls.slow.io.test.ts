import { describe } from 'vitest'
import { nativeAvailable } from '../../../src/transport/native/load.js'
import { createNativeTransport } from '../../../src/transport/native/native-transport.js'
import { createNetTransport } from '../../../src/transport/net/net-transport.js'
import { Authority } from '../tls-certificates.js'
import { admissionContract } from './admission-contract.js'
import { laneContract } from './lane-contract.js'
import { laneStreamContract } from './lane-stream-contract.js'
import { linkContract } from './link-contract.js'
import { messageContract } from './message-contract.js'
import { alternating } from './real-harness.js'
import { contractParts } from './transport-contract.js'

const certificate = new Authority('interop').issue({ hosts: ['127.0.0.1', 'node-a.example'] })
const isMissing = !nativeAvailable() && process.env['SKEIN_REQUIRE_NATIVE'] !== '1'

describe.skipIf(isMissing).each([
  ['net dials native', createNetTransport, createNativeTransport],
  ['native dials net', createNativeTransport, createNetTransport],
])('over TLS, %s', (_, makeA, makeB) => {
  contractParts(
    () => alternating(makeA, makeB, certificate),
    [linkContract, messageContract, laneContract, laneStreamContract, admissionContract],
  )
})
