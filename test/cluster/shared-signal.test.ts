/** Many calls can share an abort signal without Node's listener leak warning. */
import { getEventListeners, getMaxListeners } from 'node:events'
import { expect, it } from 'vitest'
import type { Cluster } from '../../src/node/index.js'
import { testCluster } from '../support/test-cluster.js'

const CALLS = 12
const never = () => new Promise<never>(() => {})

it('uses one listener for all calls, aborts them all and removes it', async () => {
  const test = await testCluster(2, {
    setup: (node) => {
      node.handle('slow', never)
      node.handleStream('slow', never)
    },
  })
  try {
    const [a, b] = test.nodes as [Cluster, Cluster]
    const control = new AbortController()
    const { signal } = control
    const bound = getMaxListeners(signal)
    const calls = Array.from({ length: CALLS }, (_, index) => {
      a.handle(`own-${index}`, () => {}, { signal })
      a.use((_call, next) => next(), { signal })
      a.registry.register(`service-${index}`, { signal })
      a.topic('news').subscribe(() => {}, { signal })
      a.topic('news').messages({ signal })
      a.events({ signal })
      return [
        a.request(b.self, 'slow', '', { signal }),
        a.stream(b.self, 'slow', undefined, { signal })[Symbol.asyncIterator]().next(),
        a.unit('nobody').request('', { signal }),
        a.until(() => false, { signal }),
        a.once('memberLeft', { signal }),
      ].map((call) => call.catch((error) => error.code))
    })
    await test.advance(100)
    expect([getEventListeners(signal, 'abort').length, getMaxListeners(signal)]).toEqual([1, bound])

    control.abort()
    expect(new Set(await Promise.all(calls.flat()))).toEqual(new Set(['ERR_SKEIN_ABORTED']))
    expect([a.registry.find('service-0'), a.topic('news').members()]).toEqual([[], []])
    expect(getEventListeners(signal, 'abort')).toEqual([])
  } finally {
    await test.close()
  }
})

it('hands out signals that any number of calls may listen to', async () => {
  const signals: AbortSignal[] = []
  const test = await testCluster(1, {
    setup: (node) => {
      node.handle('note', (_, { signal }) => void signals.push(signal))
      node.singleton('job', ({ signal }) => void signals.push(signal))
    },
  })
  const warnings: string[] = []
  const note = ({ name }: Error) => void warnings.push(name)
  process.on('warning', note)
  try {
    const [a] = test.nodes as [Cluster]
    a.send(a.self, 'note', '')
    await a.request(a.self, 'note', '')
    await test.advanceUntil(() => signals.length === 3)
    const listeners = Array.from({ length: CALLS }, () => () => {})
    for (const signal of signals) {
      for (const listener of listeners) signal.addEventListener('abort', listener)
      for (const listener of listeners) signal.removeEventListener('abort', listener)
    }
    await new Promise(setImmediate)
    expect(warnings).toEqual([])
  } finally {
    process.off('warning', note)
    await test.close()
  }
})

it('treats null as no signal, and refuses a controller, in every method', async () => {
  await using test = await testCluster(1)
  const [node] = test.nodes as [Cluster]
  const methods: ((options: { signal: AbortSignal }) => unknown)[] = [
    (options) => node.handle('a', () => {}, options),
    (options) => node.handleStream('a', never, options),
    (options) => node.use((_call, next) => next(), options),
    (options) => node.on('memberUp', () => {}, options),
    (options) => node.events(options),
    (options) => node.until(() => true, options),
    (options) => node.requestAll('a', '', options),
    (options) => node.lock('a', options),
    (options) => node.registry.register('a', options),
    (options) => node.registry.subscribe('a', () => {}, options),
    (options) => node.topic('news').subscribe(() => {}, options),
    (options) => node.topic('news').messages(options),
  ]
  for (const method of methods) {
    const call = async (signal: unknown) => method({ signal: signal as AbortSignal })
    await expect(call(new AbortController())).rejects.toThrow('pass controller.signal')
    await test.advanceUntil(call(null))
  }
})
