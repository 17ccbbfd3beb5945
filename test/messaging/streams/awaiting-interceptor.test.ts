/** A stream whose outgoing interceptor awaits before `next()`, as for a token. */
import { expect, it, vi } from 'vitest'
import { Deferred } from '../../../src/base/time/deferred.js'
import { message } from '../../../src/node/index.js'
import { errorOf } from '../../support/errors.js'
import { all } from '../codecs/codec-support.js'
import { World } from '../instances/world.js'

const watch = message<null, [string, number]>('watch', { stream: 'server' })

async function start() {
  const world = new World()
  const [service, caller] = [await world.instance('service'), await world.start()]
  const [token, ran, failed] = [new Deferred<string | undefined>(), vi.fn(), vi.fn()]
  service.handleStream(watch, (_, context) => {
    ran()
    return [[context.headers['authorization']!, context.remainingMs()]]
  })
  caller.on('handlerFailed', failed)
  caller.use(async (call, next) => {
    const authorization = await token.promise
    if (authorization === undefined) return
    call.headers['authorization'] = authorization
    return next()
  })
  return { world, caller, to: service.address, token, ran, failed }
}

it('opens with the header, and with the rest of its timeout', async () => {
  const { world, caller, to, token } = await start()
  const options = { timeoutMs: 5000 }
  const streams = [caller.stream(to, watch, null, options), caller.router([to]).stream(watch, null, options)]
  await world.run(2000)
  token.resolve('anna')
  for (const values of await world.settle(Promise.all(streams.map(all))))
    expect(values).toEqual([['anna', expect.closeTo(3000, -3)]])
})

it.each([
  ['its timeout', { code: 'ERR_SKEIN_TIMEOUT', maybeHandled: false }],
  ['its signal', { code: 'ERR_SKEIN_ABORTED', maybeHandled: false }],
  ['cancel()', { code: 'ERR_SKEIN_ABORTED', maybeHandled: false }],
  ['an error of the interceptor', { message: 'no token' }],
  ['an interceptor that omits next()', { code: 'ERR_SKEIN_INVALID_OPTION' }],
])('fails by %s, and never opens', async (how, expected) => {
  const { world, caller, to, token, ran, failed } = await start()
  const ending = new AbortController()
  const stream = caller.stream(to, watch, null, { timeoutMs: 1000, signal: ending.signal })
  if (how === 'its signal') ending.abort()
  if (how === 'cancel()') stream.cancel()
  if (how === 'an error of the interceptor') token.reject(new Error('no token'))
  if (how === 'an interceptor that omits next()') token.resolve(undefined)
  expect(await errorOf(world.settle(all(stream)))).toMatchObject(expected)
  token.resolve('anna')
  await world.run(1000)
  expect([ran.mock.calls, failed.mock.calls]).toEqual([[], []])
})
