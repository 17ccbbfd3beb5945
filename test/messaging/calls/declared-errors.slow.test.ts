/** The options `errors` and `output` of a message type. The contract of callers has their basic rows. */
import { describe, expect, expectTypeOf, it } from 'vitest'
import { z } from 'zod'
import { dispatch, type MessageType, message, on } from '../../../src/node/index.js'
import { errorOf } from '../../support/errors.js'
import { testCluster } from '../../support/test-cluster.js'
import { World } from '../instances/world.js'

const Missing = z.object({ id: z.string() })
const find = message('find', {
  input: z.string(),
  output: z.string(),
  errors: { NOT_FOUND: Missing, GONE: true },
})
const plain = message<string, string, { NOT_FOUND: { key: number }; GONE: undefined }>('plain', {
  errors: { NOT_FOUND: true, GONE: true },
})
const missing = (id: string): never => {
  throw find.error('NOT_FOUND', { id }, `no ${id}`)
}

async function start() {
  const world = new World()
  const [service, caller] = [await world.instance('service'), await world.start()]
  const failures: unknown[] = []
  service.on('handlerFailed', ({ error }) => failures.push(error))
  const call = <Out>(type: MessageType<unknown, Out, never, never>) =>
    world.settle(caller.request(service.address, type, '7' as never))
  return { world, service, caller, failures, call }
}

function compileTimeChecks(error: unknown): void {
  if (find.isError(error, 'NOT_FOUND')) expectTypeOf(error.details).toEqualTypeOf<{ id: string }>()
  if (plain.isError(error, 'NOT_FOUND')) expectTypeOf(error.cause.details.key).toEqualTypeOf<number>()
  if (plain.isError(error) && error.cause.code === 'NOT_FOUND')
    expectTypeOf(error.cause.details.key).toEqualTypeOf<number>()
  plain.error('GONE')
  // @ts-expect-error: misspelt
  find.isError(error, 'NOT_FUOND')
  // @ts-expect-error: misspelt
  plain.error('GOEN')
  // @ts-expect-error: the details are missing
  find.error('NOT_FOUND')
  // @ts-expect-error: the details have another type
  plain.error('NOT_FOUND', { key: '1' })
  // @ts-expect-error: a code is not listed
  message<string, string, { A: undefined; B: undefined }>('t', { errors: { A: true } })
  // @ts-expect-error: the third type argument is missing
  message<string, string>('t', { errors: { A: true } })
  // @ts-expect-error: the type declares no errors
  message<string, string>('t').error('A')
}

describe('a declared error', () => {
  it('has its codes and details checked by the compiler', () =>
    expectTypeOf(compileTimeChecks).toBeFunction())

  it('is narrowed only by its own type and code, with a fresh result of its schema', async () => {
    const { service, call } = await start()
    const errors = {
      LIMIT: z.object({ cents: z.number().transform((euros) => 100 * euros) }),
      GONE: true as const,
    }
    const pay = message('pay', { errors })
    service.handle(pay, () => Promise.reject(pay.error('LIMIT', { cents: 3 }, 'too much')))
    const error = await errorOf(call(pay))
    expect(error.cause).toMatchObject({ code: 'LIMIT', message: 'too much' })
    for (let time = 0; time < 2; time++) expect(pay.isError(error) && error.details).toEqual({ cents: 300 })
    expect([pay.isError(error, 'GONE'), message('other', { errors }).isError(error)]).toEqual([false, false])
    expect([undefined, null, new Error('LIMIT')].filter(pay.isError)).toEqual([])
    expect(() => pay.isError(error, 'LIMT' as never)).toThrow(/LIMIT, GONE/)
  })

  it('carries only the result of its schema, which a gateway does not transform again', async () => {
    const { service, call } = await start()
    const errors = {
      DECLINED: z.object({ card: z.string().transform((card) => card.slice(-4)) }),
      LIMIT: z.number().transform((euros) => 100 * euros),
    }
    const [pay, outer] = [message('pay', { errors }), message('outer', { errors })]
    let thrown: Error = pay.error('DECLINED', { card: '12344242' })
    service.handle(pay, () => Promise.reject(thrown))
    service.handle(outer, () => service.request(service.address, pay, '7'))
    for (const type of [pay, outer])
      expect((await errorOf(call(type))).cause).toMatchObject({ details: { card: '4242' } })
    thrown = pay.error('LIMIT', 3)
    const error = await errorOf(call(outer))
    expect([outer.isError(error), Object.keys(error.cause as object)]).toEqual([false, ['code']])
  })

  it.each([
    ['invalid', { id: 7 }, /id: /],
    ['too long', { id: 'x'.repeat(4000) }, /limit is 3072/],
    ['a promise', { id: Promise.resolve('7') }, /id/],
  ])('whose details are %s fails its handler', async (_, details, why) => {
    const { service, call, failures } = await start()
    service.handle(find, () => Promise.reject(find.error('NOT_FOUND', details as never)))
    const error = await errorOf(call(find))
    expect([find.isError(error), error.message]).toEqual([false, expect.stringMatching(why)])
    expect(failures).toMatchObject([{ code: 'ERR_SKEIN_INVALID_MESSAGE' }])
  })

  it('carries the longest details, whose every character is escaped', async () => {
    const { service, call } = await start()
    service.handle(find, () => missing('"'.repeat(1530)))
    const error = await errorOf(call(find))
    expect(find.isError(error, 'NOT_FOUND') && error.details.id.length).toBe(1530)
  })

  it('can come from an interceptor, or be any error with the code', async () => {
    const { service, call, failures } = await start()
    service.handle(plain, () => Promise.reject(Object.assign(new Error('gone'), { code: 'GONE' })))
    service.handle(find, () => '')
    service.use(async ({ topic }, next) => (topic === 'find' ? missing('8') : next()))
    expect(plain.isError(await errorOf(call(plain)), 'GONE')).toBe(true)
    expect(find.isError(await errorOf(call(find)), 'NOT_FOUND')).toBe(true)
    expect([failures, service.counters()]).toMatchObject([[], { handlersFailed: 0, requestsFailedIn: 0 }])
  })

  it('is a failure in a one-way message, which has no caller to tell', async () => {
    const { world, service, caller, failures } = await start()
    service.handle(find, missing)
    caller.send(service.address, find, '7')
    await world.until(() => failures.length > 0)
    expect(failures).toMatchObject([{ code: 'NOT_FOUND' }])
  })

  it('from a handler that does not declare it is narrowed only if its details fit', async () => {
    const { service, call } = await start()
    let code = 'GONE'
    service.handle('find', () => Promise.reject(Object.assign(new Error(code), { code })))
    expect(find.isError(await errorOf(call(find)), 'GONE')).toBe(true)
    code = 'NOT_FOUND'
    expect(find.isError(await errorOf(call(find)))).toBe(false)
  })

  it.each([
    ['the same error', { NOT_FOUND: Missing }, true],
    ['the code with other details', { NOT_FOUND: z.object({ cart: z.string() }) }, false],
    ['another code', { CLOSED: true }, false],
  ] as const)('escapes through a gateway that declares %s', async (_, errors, isAnswer) => {
    const { service, call, failures } = await start()
    const outer = message('outer', { errors: errors as { NOT_FOUND: typeof Missing } })
    service.handle(find, missing)
    service.handle(outer, (_, parent) => service.request(service.address, find, '7', { parent }))
    const error = await errorOf(call(outer))
    expect(error.cause).toMatchObject({ code: 'NOT_FOUND', message: 'no 7' })
    expect(Reflect.get(error.cause as object, 'details')).toEqual(isAnswer ? { id: '7' } : undefined)
    expect([outer.isError(error), failures.length]).toEqual([isAnswer, isAnswer ? 0 : 1])
  })

  it.each([true, false])(
    'is not retried, and makes a router avoid nobody (declared: %s)',
    async (isDeclared) => {
      const world = new World()
      const { instances, router } = await world.service('a', 'b', 'c')
      const type = isDeclared ? find : message<string, string>('find')
      for (const [at, instance] of instances.entries()) instance.handle(type, at === 0 ? missing : (id) => id)
      let wasAvoided = false
      for (let call = 0; call < 300; call++) {
        await world.settle(router.request(type, '7', { idempotent: true }).catch(() => {}))
        wasAvoided ||= router.avoided().length > 0
      }
      expect([wasAvoided, router.counters().retries]).toEqual([!isDeclared, 0])
    },
  )

  it('works for requestAll and singletons, and counts as no error in the metrics', async () => {
    await using test = await testCluster({ nodes: 3 })
    const [a] = test.nodes
    const failures: unknown[] = []
    for (const node of test.nodes) {
      node.handle(find, missing)
      node.on('handlerFailed', ({ error }) => failures.push(error))
      node.singleton('one', { run() {}, handle: dispatch(on(find, missing)) })
      node.operator.measureCalls()
    }
    const errors = [errorOf(a.unit('one').request(find, '7'))]
    await test.advanceUntil(errors[0]!)
    for (const directMax of [64, 0]) {
      const all = a.requestAll(find, '7', { directMax }).collect()
      await test.advanceUntil(all)
      errors.push(...(await all).silent.map(({ error }) => error as never))
    }
    expect((await Promise.all(errors)).filter((error) => find.isError(error, 'NOT_FOUND'))).toHaveLength(7)
    const series = test.nodes.flatMap((node) => node.operator.calls().types)
    expect([series.length > 0, series.flatMap(({ errors }) => Object.keys(errors))]).toEqual([true, []])
    const send = () => a.unit('one').send(find, '7')
    expect(failures).toEqual([])
    send()
    await test.advanceUntil(() => failures.length === 1)
  })

  it.each([['NOT_FOUND'], { NOT_FOUND: 5 }, { ERR_SKEIN_BUSY: true }, { '': true }, Missing])(
    'cannot be declared as %o',
    (errors) => expect(() => message('t', { errors } as never)).toThrow(/^option errors/),
  )
})

describe('an output schema', () => {
  const secret = { passwordHash: 'x' }
  const Item = z.object({ cents: z.number().transform((euros) => 100 * euros) })

  it('is left to the caller with validateOutput: false', async () => {
    const { service, call } = await start()
    service.handle(message('get', { output: Item, validateOutput: false }), () => ({ cents: 1, ...secret }))
    expect(await call(message('get'))).toEqual({ cents: 1, ...secret })
  })

  it('is required by validateOutput: true', () => {
    expect(() => message('t', { validateOutput: true })).toThrow(/option output .* for validateOutput/)
  })
})
