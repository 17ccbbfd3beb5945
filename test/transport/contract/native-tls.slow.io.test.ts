import { describe } from 'vitest'
import { nativeAvailable } from '../../../src/transport/native/load.js'
import { createNativeTransport } from '../../../src/transport/native/native-transport.js'
import { Authority } from '../tls-certificates.js'
import { realHarness } from './real-harness.js'
import { transportContract } from './transport-contract.js'

describe.skipIf(!nativeAvailable() && process.env['SKEIN_REQUIRE_NATIVE'] !== '1')('with a binary', () => {
  const certificate = new Authority('contract').issue({ hosts: ['127.0.0.1', 'node-a.example'] })
  transportContract('native over TLS', () => realHarness(createNativeTransport, true, certificate))
})
