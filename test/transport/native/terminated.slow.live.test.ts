import { expect, it } from 'vitest'
import { NATIVE_MISSING } from '../../cluster/support.js'
import { BINARY, fixture, runNode } from './support.js'

it.skipIf(NATIVE_MISSING)(
  'terminating a worker while the addon reads its options does not crash the process',
  async () => {
    const finished = await runNode([fixture('terminated-in-options.mjs'), BINARY], 50_000)
    expect(finished).toMatchObject({ code: 0, signal: null, stderr: '', stdout: 'terminated\nterminated\n' })
  },
)
