/** Tests derived timeouts: the shortest timeout of several death watches, and the default `fenceAfterMs`. */
import { expect, it } from 'vitest'
import { DeathWatches } from '../../src/cluster/death-watches.js'
import { resolveOptions } from '../../src/cluster/options/resolve.js'
import { keepMajority } from '../../src/membership/downing/strategies/keep-majority.js'
import type { Input } from '../../src/membership/model/machine-io.js'

it('a node is watched with the shortest failAfterMs of its active watches', async () => {
  const inputs: Input[] = []
  const watches = new DeathWatches((input) => inputs.push(input))
  const node = { uid: '0000000000000002', nodeId: 'n2', address: { host: 'h', port: 1 } }
  const watchTimeout = () => {
    const last = inputs.at(-1)
    return last?.type === 'watchDeath' ? last.failAfterMs : last?.type
  }
  for (const round of [1, 2]) {
    const patient = watches.open(node, 5000)
    const hasty = watches.open(node, 1000)
    const forever = watches.open(node, undefined)
    expect(watchTimeout()).toBe(1000)
    hasty.unwatch()
    expect(watchTimeout()).toBe(5000)
    patient.unwatch()
    expect(watchTimeout()).toBeUndefined()
    forever.unwatch()
    expect(watchTimeout()).toBe('unwatchDeath')
    expect(await Promise.all([hasty, patient, forever].map((watch) => watch.terminated))).toEqual(
      Array(3).fill(undefined),
    )
    expect(inputs, 'nothing more often than it changes').toHaveLength(6 * round)
  }
})

it('fenceAfterMs defaults to stableAfterMs, capped at 5 s', () => {
  const fenceAfterMs = (stableAfterMs: number, given = {}) => {
    const downing = keepMajority({ stableAfterMs })
    const { options, origins } = resolveOptions(
      { name: 'c', listen: '127.0.0.1:1', downing, ...given },
      () => true,
    )
    return [options.fenceAfterMs, origins.get('fenceAfterMs')]
  }
  expect(fenceAfterMs(2000)).toEqual([2000, 'derived'])
  expect(fenceAfterMs(20_000)).toEqual([5000, 'default'])
  expect(fenceAfterMs(2000, { fenceAfterMs: 9000 })).toEqual([9000, 'given'])
})
