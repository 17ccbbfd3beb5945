/** Combining discoveries: union, cached results, watching and aborting. */
import { getEventListeners } from 'node:events'
import { expect, test } from 'vitest'
import { aggregateDiscovery, type Discovery, staticDiscovery } from '../../src/discovery/index.js'

const forever = new AbortController().signal

/** Returns `host`, or fails if it is undefined. */
class Changing implements Discovery {
  readonly name = 'changing'
  host: string | undefined
  changed = (): void => {}

  async lookup(): Promise<readonly { host: string }[]> {
    if (this.host === undefined) throw new Error('lookup failed')
    return [{ host: this.host }]
  }

  watch(changed: () => void): () => void {
    this.changed = changed
    return () => {
      this.changed = () => {}
    }
  }
}

test('returns the union of all parts', async () => {
  const all = aggregateDiscovery([staticDiscovery(['a', 'b']), staticDiscovery(['b', 'c'])])
  expect(all.name).toBe('static a, b + static b, c')
  expect(await all.lookup(forever)).toEqual([{ host: 'a' }, { host: 'b' }, { host: 'c' }])
})

test('reuses the last result of a failing part, and rejects if there is none', async () => {
  const part = new Changing()
  const all = aggregateDiscovery([staticDiscovery(['a']), part])
  await expect(all.lookup(forever)).rejects.toThrow('lookup failed')
  part.host = 'b'
  expect(await all.lookup(forever)).toEqual([{ host: 'a' }, { host: 'b' }])
  part.host = undefined
  expect(await all.lookup(forever)).toEqual([{ host: 'a' }, { host: 'b' }])
})

test('a cached result expires after keepMs', async () => {
  const part = new Changing()
  const all = aggregateDiscovery([part], { keepMs: 50 })
  part.host = 'a'
  await all.lookup(forever)
  part.host = undefined
  const answeredUntilForgotten = async (): Promise<void> => {
    for (;;) {
      await all.lookup(forever)
      await new Promise((done) => setTimeout(done, 10))
    }
  }
  await expect(answeredUntilForgotten()).rejects.toThrow('lookup failed')
})

test('reports changes of any part, until it is stopped', () => {
  const parts = [new Changing(), staticDiscovery(['a']), new Changing()] as const
  let changes = 0
  const stop = aggregateDiscovery(parts).watch?.(() => {
    changes += 1
  })
  parts[0].changed()
  parts[2].changed()
  stop?.()
  parts[0].changed()
  expect(changes).toBe(2)
})

test('an aborted lookup rejects', async () => {
  await expect(
    aggregateDiscovery([staticDiscovery(['a'])]).lookup(AbortSignal.abort()),
  ).rejects.toMatchObject({
    code: 'ERR_SKEIN_ABORTED',
  })
})

test.each([[[]], [[{ name: 'x' }]], [['static:a']]])('refuses %j', (parts) => {
  expect(() => aggregateDiscovery(parts as unknown as Discovery[])).toThrow(
    expect.objectContaining({ code: 'ERR_SKEIN_INVALID_OPTION' }),
  )
})

test('sixteen parts share one listener on the signal, and all are aborted', async () => {
  const control = new AbortController()
  const parts = Array.from(
    { length: 16 },
    (_, index): Discovery => ({
      name: `part-${index}`,
      lookup: (signal) => new Promise((resolve) => signal.addEventListener('abort', () => resolve([]))),
    }),
  )
  const lookup = aggregateDiscovery(parts).lookup(control.signal)
  expect(getEventListeners(control.signal, 'abort').length).toBe(1)
  control.abort()
  await expect(lookup).rejects.toMatchObject({ code: 'ERR_SKEIN_ABORTED' })
})
