import { setImmediate as turn } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, it, onTestFinished } from 'vitest'
import { BOOTSTRAP_LIMITS } from '../../../src/discovery/bootstrap/limits.js'
import { lookUpInTime } from '../../../src/discovery/bootstrap/lookup.js'
import type { Discovery } from '../../../src/discovery/discovery.js'

const silent = { lookup: () => new Promise(() => {}) } as unknown as Discovery

it('a hanging lookup times out despite garbage collection', async () => {
  const { lookupTimeoutMs } = BOOTSTRAP_LIMITS
  Object.assign(BOOTSTRAP_LIMITS, { lookupTimeoutMs: 200 })
  onTestFinished(() => void Object.assign(BOOTSTRAP_LIMITS, { lookupTimeoutMs }))
  setFlagsFromString('--expose-gc')
  const ends = expect(lookUpInTime(silent, new AbortController().signal)).rejects.toThrow('took too long')
  await turn()
  runInNewContext('gc')()
  await ends
})

it('a lookup is cancelled when the search ends', async () => {
  const search = new AbortController()
  const lookup = lookUpInTime(silent, search.signal)
  search.abort()
  await expect(lookup).rejects.toThrow()
  await expect(lookUpInTime(silent, search.signal)).rejects.toThrow()
})
