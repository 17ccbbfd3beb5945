import { expect, it } from 'vitest'
import { NATIVE_MISSING } from '../../cluster/support.js'
import { BINARY, fixture, runNode } from './support.js'

it.skipIf(NATIVE_MISSING)('a worker that is terminated while its options are read ends alone', async () => {
  const finished = await runNode([fixture('terminated-in-options.mjs'), BINARY], 50_000)
  expect(finished).toMatchObject({ code: 0, signal: null, stderr: '', stdout: 'terminated\nterminated\n' })
})
