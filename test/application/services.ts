/** The stateless half of the application: the handlers behind routers, topics and sessions. */
import { message } from '../../src/node/index.js'
import type { Process } from './process.js'
import { rejection, type World } from './world.js'

/** Each message carries the id of its call. Some carry it as a date, which JSON alone would turn into text. */
export const work = message<Date, number, { REJECTED: undefined }>('work', { errors: { REJECTED: true } })
/** Some messages are large, so that their order must hold across both lanes. */
export const paddingOf = (id: number): string => (id % 16 === 0 ? ' '.repeat(70_000) : '')
const padded = {
  name: 'padded',
  encode: (id: number) => Buffer.from(id + paddingOf(id)),
  decode: (bytes: Uint8Array) => Number(Buffer.from(bytes)),
}
export const notice = message<number, number>('notice', { input: padded })
export const news = message<number, number>('news', { input: padded })
export const task = message<number | Date, number>('task')
export const job = message<Date, number>('job')
export const feed = message<number, number>('feed')
export const pages = message<number, Date>('pages', { stream: 'server' })
export const chat = message<number, number>('chat', { stream: 'bidi' })
export const census = message<number, number>('census')

export const ONE_WAY_TOPICS: readonly string[] = [notice, news, task, job].map(({ topic }) => topic)

const HANDLER_MAX_MS = 700

export function idOf({ history }: World, given: number | Date): number {
  if (typeof given !== 'number' && !(given instanceof Date))
    history.violate('a date arrives as a date', JSON.stringify(given))
  return new Date(given).getTime()
}

export function declareServices(world: World, process: Process): void {
  const node = process.node!
  const options = world.has('handlerQueues') ? { concurrency: 1 } : {}
  const handle = (given: number | Date) => {
    const id = idOf(world, given)
    process.requireAlive()
    const isSession = world.history.calls[id]!.kind === 'session'
    // A session repeats this message, so the attempt does not count as its handling.
    if (isSession && world.shouldThrow(0.05)) throw rejection('the handler failed')
    world.history.handled(id, process)
    const finish = () => {
      if (!isSession && world.shouldThrow(0.05)) throw rejection('the handler failed')
      return id
    }
    // A leaver must then wait for calls in progress. A queue would add up these times.
    if (!world.has('asyncHandlers') || world.has('handlerQueues') || world.has('slowHandlers'))
      return world.afterQuery(process, finish)
    return world.after(
      world.test.sleep(world.choices.between(1, isSession ? 10 : HANDLER_MAX_MS)),
      process,
      finish,
    )
  }
  node.handle(work, handle, options)
  node.handle(notice, handle, options)
  node.handle(job, handle, { ...options, retry: { backoffMinMs: 10 } })
  node.handle(census, (id) => id)
  node.handleStream(feed, async function* (ids) {
    for await (const id of ids) yield id
  })
  node.handleStream(pages, (id) => [new Date(id)])
  node.handleStream(chat, async function* (ids) {
    for await (const id of ids) return yield id
  })
  if (world.has('routers')) process.router = node.router({ includeSelf: true })
  if (world.has('topics')) {
    node.topic(news).subscribe(handle, options)
    node.topic(task).subscribe(handle, { ...options, group: 'workers' })
  }
}
