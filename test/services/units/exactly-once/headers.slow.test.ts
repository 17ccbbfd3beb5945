/** The headers of a stored message: those of its async context last, and the others are added at each attempt. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { expect, it } from 'vitest'
import type { Interceptor } from '../../../../src/node/index.js'
import { fail, type Handler, never, wallets } from './wallets.js'

const outgoing =
  (change: (headers: Record<string, string>) => unknown): Interceptor =>
  (call, next) => {
    if (call.direction === 'out' && (call.entity === 'ben' || call.unit === 'late')) change(call.headers)
    return next()
  }

/** `bank` calls `ben` for the tenant `acme`. Only the sender has a context, and the token rotates at the restart. */
async function tenants(style: 'has a default' | 'throws' | 'rejects' | 'is slow') {
  const context = new AsyncLocalStorage<{ tenant: string }>()
  const secrets = { token: 'old secret' as string | undefined, calls: 0 }
  const addTenant = outgoing((headers) => {
    const store = context.getStore()
    headers['tenant'] = style === 'has a default' ? (store?.tenant ?? 'nobody') : store!.tenant
  })
  const addToken = outgoing((headers) => {
    const token = secrets.token ?? fail()
    Object.assign(headers, { token, signature: `${token} ${secrets.calls++}` })
  })
  const later: Interceptor = async (call, next) => {
    await (style === 'is slow' && call.direction === 'out' ? all.test.sleep(100) : undefined)
    return addTenant(call, next)
  }
  const all = await wallets({}, [style === 'rejects' || style === 'is slow' ? later : addTenant, addToken])
  const seen: unknown[] = []
  async function begin(how: 'send' | 'request' | 'parked send') {
    const receive: Handler = (_, { headers }) => {
      if (secrets.token === 'old secret') return how === 'parked send' ? fail() : never()
      return void seen.push([headers['tenant'], headers['token'], headers['own']])
    }
    const call = how === 'request' ? all.request : all.send
    const sender = () =>
      context.run({ tenant: 'acme' }, () => call('ben', receive, { headers: { own: 'x' } }))
    all.request('bank', sender).catch(() => {})
    await all.test.advance(5000)
  }
  return { ...all, context, secrets, seen, begin }
}

it.each(
  (['send', 'request', 'parked send'] as const).flatMap((how) =>
    (['has a default', 'throws', 'rejects', 'is slow'] as const).map((style) => [how, style] as const),
  ),
)(
  'a %s keeps its tenant and stores no token, if the interceptor %s without a context',
  async (how, style) => {
    const { test, restart, snapshotOf, secrets, seen, begin } = await tenants(style)
    await begin(how)
    const stored = `${Buffer.concat([await snapshotOf('bank'), await snapshotOf('wallets#0'), await snapshotOf('wallets#1')])}`
    expect([stored.includes('acme'), stored.includes('secret')]).toEqual([true, false])
    secrets.token = 'new secret'
    await restart()
    await test.advance(40_000)
    expect(seen).toEqual([['acme', 'new secret', 'x']])
  },
)

it('a resent message waits while an interceptor cannot add its token', async () => {
  const { test, restart, secrets, seen, begin } = await tenants('throws')
  await begin('send')
  secrets.token = undefined
  await restart()
  await test.advance(40_000)
  secrets.token = 'new secret'
  await test.advance(40_000)
  expect(seen).toEqual([['acme', 'new secret', 'x']])
})

it('a message without headers is resent past an interceptor that only reads its context', async () => {
  const context = new AsyncLocalStorage<{ tenant: string }>()
  const { test, call, send, restart } = await wallets({}, [outgoing(() => context.getStore()!.tenant)])
  let runs = 0
  const receive = () => (++runs === 1 ? never() : undefined)
  await call('bank', () => context.run({ tenant: 'acme' }, () => send('ben', receive)))
  await test.advance(5000)
  await restart()
  await test.advance(40_000)
  expect(runs).toBe(2)
})

it('a message that an interceptor has refused in its context stays refused after a move', async () => {
  const { test, call, send, restart } = await wallets({}, [outgoing(fail)])
  let runs = 0
  await call('bank', () => send('ben', () => void runs++))
  await restart()
  await test.advance(40_000)
  expect(runs).toBe(0)
})

it.each(['has a default', 'throws'] as const)(
  'a message for a unit without a state keeps its tenant, if the interceptor %s without a context',
  async (style) => {
    const { test, call, restart, context } = await tenants(style)
    const seen: unknown[] = []
    await call('bank', () =>
      context.run({ tenant: 'acme' }, () => test.running[0]!.unit('late').send('hello')),
    )
    await restart()
    test.running[0]!.singleton('late', { handle: (_, { headers }) => void seen.push(headers['tenant']) })
    await test.advance(40_000)
    expect(seen).toEqual(['acme'])
  },
)

it('an interceptor sees one copy of a message without headers, and none when it is parked', async () => {
  let [passes, runs] = [0, 0]
  const { test, call, send } = await wallets({}, [outgoing(() => passes++)])
  await call('bank', () => send('ben', () => (++runs === 1 ? fail() : undefined)))
  await test.advance(40_000)
  expect([runs, passes]).toEqual([2, 3])
})

it('a parked message is exported without its token, and imported with its tenant', async () => {
  const { test, secrets, seen, begin } = await tenants('throws')
  await begin('parked send')
  const stored = test.running[0]!.operator.entities('wallets')
  const exportAll = async () => {
    const lines = []
    for await (const line of stored.export()) lines.push(line)
    return lines
  }
  const lines = await test.advanceUntil(exportAll())
  expect(JSON.stringify(lines)).not.toContain('secret')
  await test.advanceUntil(stored.import(lines))
  secrets.token = 'new secret'
  await test.advance(40_000)
  expect(seen).toEqual([['acme', 'new secret', 'x']])
})
