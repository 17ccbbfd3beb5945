import { expect, it } from 'vitest'
import { NATIVE_MISSING } from '../../cluster/support.js'
import { BINARY, fixture, runNode } from './support.js'

/** `SKEIN_WAKE_ROUNDS=5000000` is for a machine with idle cores, and for a new kind of processor. */
const ROUNDS = Number(process.env['SKEIN_WAKE_ROUNDS'] ?? 5000)
const BOUND_MS = 50_000 + ROUNDS

it.skipIf(NATIVE_MISSING)(
  'no wake-up between the threads is lost',
  { timeout: BOUND_MS + 5000 },
  async () => {
    const ended = await runNode([fixture('wake-ups.mjs'), BINARY, String(ROUNDS)], BOUND_MS)
    expect(ended).toEqual({ code: 0, signal: null, stdout: 'all answered\n', stderr: '' })
  },
)
