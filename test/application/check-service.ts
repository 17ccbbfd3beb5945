/** Checks that the members share the work soon after the operations of a graceful run. */
import type { Fleet } from './fleet.js'
import { news, work } from './services.js'
import { PROMPT_MS, type World } from './world.js'

/** Enough for a router to choose each member, whatever its strategy. */
const CALLS_PER_MEMBER = 16
/** If the neighbours that forward a record leave, digests repair it after up to this time. */
const REPAIR_MS = 5000

export async function checkEveryMemberServes(world: World, { all }: Fleet): Promise<void> {
  const { history, test } = world
  await test.sleep(PROMPT_MS + (world.has('largeCluster') ? REPAIR_MS : 0))
  const members = all.map(({ process }) => process)
  for (const from of world.processes.filter(({ isServing }) => isServing)) {
    const { node, router } = from
    if (node && world.has('topics'))
      await history.call('publish', from, news.topic, (call) => {
        call.copies = node.topic(news).publish(call.id)
        if (call.copies !== members.length)
          history.violate(
            'a topic reaches every subscriber',
            `${from.name} knows ${call.copies} at ${test.nowMs} ms`,
          )
      })
    if (router === undefined) continue
    const calls = await Promise.all(
      Array.from({ length: CALLS_PER_MEMBER * members.length }, (_, key) =>
        history.call('request', from, work.topic, ({ id }) =>
          router.request(work, new Date(id), { key: String(key) }),
        ),
      ),
    )
    const unused = members.filter((member) => !calls.some(({ handlings }) => handlings[0]?.by === member))
    if (unused.length > 0)
      history.violate(
        'a router uses every member',
        `${from.name} skips ${unused[0]!.name} at ${test.nowMs} ms`,
      )
  }
}
