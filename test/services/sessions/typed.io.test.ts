/** Values and strings over a session between real nodes. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { z } from 'zod'
import { text } from '../../../src/messaging/bytes.js'
import { message } from '../../../src/messaging/codecs/message-type.js'
import type { Cluster } from '../../../src/node/skein-node.js'
import { ToolNodes } from '../topics/support.js'

const nodes = new ToolNodes()
let a: Cluster
let b: Cluster
beforeAll(async () => {
  ;[a, b] = (await nodes.form(2, { messaging: { debugPoison: true } })) as [Cluster, Cluster]
})
afterAll(() => nodes.end())

it('carries values and strings in order, and queues nothing that cannot be encoded', async () => {
  const job = message<{ id: number }>('job')
  const heard: unknown[] = []
  using _jobs = b.handle(job, ({ id }) => heard.push(id))
  using _notes = b.handle('note', (bytes) => void heard.push(text(bytes)))
  await using session = await a.session('n2')
  session.send(job, { id: 1 })
  session.send('note', 'grüß')
  // @ts-expect-error a promise is not a number
  expect(() => session.send(job, { id: Promise.resolve(2) })).toThrow('cannot be encoded')
  session.send(job, { id: 3 })
  await session.flushed()
  expect([heard, session.sequence]).toEqual([[1, 'grüß', 3], 3])
})

const isSound = (number: number) => number > 0

it.each([
  ['synchronous', z.number().refine(isSound)],
  ['asynchronous', z.number().refine(async (number) => isSound(number))],
])(
  'reports values that a %s schema rejects, and repeats only those for which the handler throws',
  async (name, input) => {
    const count = message(name, { input })
    const heard: number[] = []
    const back: string[] = []
    const errors: unknown[] = []
    const failed = ({ error }: { error: unknown }) =>
      void errors.push((error as { code?: string }).code ?? 'own')
    b.on('handlerFailed', failed)
    using _ = b.handle(count, (number) => {
      if (heard.push(number) === 2) throw new Error('of its own')
    })
    await using session = await a.session('n2', {
      onUndelivered: ({ bytes, reason }) => back.push(`${text(bytes)} ${reason}`),
    })
    for (const number of [-1, 2, -3, -4, 5, 6, -7]) session.send(count, number)
    await session.flushed()
    b.off('handlerFailed', failed)
    expect(heard).toEqual([2, 5, 5, 6])
    expect(back).toEqual(['-1 unhandled', '-3 unhandled', '-4 unhandled', '-7 unhandled'])
    const invalid = 'ERR_SKEIN_INVALID_MESSAGE'
    expect(errors).toEqual([invalid, invalid, invalid, 'own', invalid])
  },
)
