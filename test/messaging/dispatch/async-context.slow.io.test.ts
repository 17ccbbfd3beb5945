/** Application code sees its own caller's `AsyncLocalStorage` context or none, never that of another caller. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { describe, expect, it, onTestFinished } from 'vitest'
import { joinCluster, text } from '../../../src/node/index.js'
import { ends, gate, WAYS } from '../live-ends.js'

const tenant = new AsyncLocalStorage<string>()
const current = () => tenant.getStore() ?? 'none'
const asEach = <T>(task: (name: string) => Promise<T>) =>
  Promise.all(['x', 'y', 'z'].map((name) => tenant.run(name, task, name)))

async function loneNode() {
  const node = await joinCluster({ name: 'context', listen: '127.0.0.1:0' })
  onTestFinished(() => node.close())
  return node
}

describe.each(WAYS)('over %s', (way) => {
  it('a handler inherits no context from the call that opened its socket', async () => {
    const { a, b, to } = await tenant.run('startup', () => ends(way))
    a.handle('who', current)
    b.handle('back', (_, { from }) => b.request(from, 'who', ''))
    expect((await asEach(() => a.request(to, 'back', ''))).map(text)).toEqual(['none', 'none', 'none'])
  })

  it('enterWith in an interceptor does not reach the next message', async () => {
    const { a, b, to } = await ends(way)
    b.use(({ headers }, next) => {
      if (headers['tenant'] !== undefined) tenant.enterWith(headers['tenant'])
      return next()
    })
    b.handle('who', current)
    const calls = [a.request(to, 'who', '', { headers: { tenant: 'x' } }), a.request(to, 'who', '')]
    expect((await Promise.all(calls)).map(text)).toEqual(['x', 'none'])
  })

  it('the source of a stream resumes in the context of its opener', async () => {
    const { a, b, to } = await ends(way)
    b.handleStream('sink', async (incoming) => {
      for await (const _ of incoming);
    })
    const seen = await asEach(async () => {
      const names = new Set<string>()
      async function* source() {
        for (let i = 0; i < 4; i++) {
          names.add(current())
          yield new Uint8Array(200_000)
        }
      }
      await a.stream(to, 'sink', source()).sent
      return [...names]
    })
    expect(seen).toEqual([['x'], ['y'], ['z']])
  })
})

describe('on one node', () => {
  it('handlers and entities called in one tick get a clean context', async () => {
    const node = await loneNode()
    node.handle('who', current)
    const carts = node.sharded('carts', { shards: 1, factory: () => ({ handle: current }) })
    const seen = await asEach((name) =>
      Promise.all([node.request(node.self, 'who', ''), carts.entity(name).request('')]),
    )
    expect(new Set(seen.flat().map(text))).toEqual(new Set(['none']))
  })

  it('listeners and singletons do not run in the context of the call that triggered them', async () => {
    const node = await loneNode()
    const [registry, singleton, event] = [gate<string>(), gate<string>(), gate<string>()]
    node.on('closed', () => event.open(current()))
    tenant.run('x', () => {
      node.registry.subscribe('db', () => registry.open(current()))
      node.singleton('job', () => singleton.open(current()))
    })
    expect(await Promise.all([registry.opened, singleton.opened])).toEqual(['none', 'none'])
    await tenant.run('x', () => node.close())
    expect(await event.opened).toBe('none')
  })
})

it('the clean context is empty even if skein is first loaded inside a request', async () => {
  const script = `const tenant = new (require('node:async_hooks').AsyncLocalStorage)()
    const { inCleanContext } = tenant.run('x', () => require('./dist/base/platform/async-context.js'))
    inCleanContext(() => String(tenant.getStore()))`
  expect((await promisify(execFile)(process.execPath, ['-p', script])).stdout).toBe('undefined\n')
})
