import { describe, it } from 'vitest'
import { nativeAvailable } from '../../../src/transport/native/load.js'
import { memoryHarness } from './memory-harness.js'
import { transportContract } from './transport-contract.js'

if (nativeAvailable() || process.env['SKEIN_REQUIRE_NATIVE'] === '1') {
  transportContract('memory on the native engine', () => memoryHarness(1, ['native']))
  transportContract('memory on both engines in turn', () => memoryHarness(1, ['native', 'typescript']))
} else {
  describe('transport contract: memory on the native engine', () => {
    it.skip('no binary is built: run `npm run build:native`', () => {})
  })
}
