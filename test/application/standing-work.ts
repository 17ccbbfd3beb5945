/**
 * Work that lasts through a step of an operation: a held lock with a waiter, and an open
 * stream. Short calls hide the bugs that only such idle work meets, because each call repairs the state.
 */
import { Deferred } from '../../src/base/time/deferred.js'
import type { Fleet } from './fleet.js'
import type { Process } from './process.js'
import { feed } from './services.js'
import { type Choices, PROMPT_MS, type World } from './world.js'

/** Ends the work, and checks it. */
type Finish = () => Promise<void>

/** Resolves once the work is idle. It uses no process that is draining. */
export async function beginStandingWork(world: World, fleet: Fleet, choices: Choices): Promise<Finish> {
  const staying = fleet.all.map(({ process }) => process).filter((one) => one.isServing && !one.isDraining)
  if (!world.plan.isGraceful || staying.length === 0 || choices.chance(0.5)) return async () => {}
  const [one, other] = [choices.oneOf(staying), choices.oneOf(staying)]
  const finishes = await Promise.all([
    world.has('locks') && queueForLock(world, one, other),
    world.has('streams') &&
      one.node!.members.some(({ uid }) => uid === other.node!.self.uid) &&
      openStream(world, one, other),
  ])
  await world.test.sleep(10 * (world.plan.latencyMs + world.plan.diskMs))
  return async () => {
    await Promise.all(finishes.filter((finish) => finish !== false).map((finish) => finish()))
  }
}

/** A leaver's lock. Its holder works until the signal aborts, and then needs a moment to stop. */
export async function holdUntilAborted({ test }: World, { node, name }: Process): Promise<void> {
  const held = await node!.lock(`lock-of-${name}`)
  held.signal.addEventListener('abort', () => void test.sleep(10).then(() => held.release()))
}

async function queueForLock(world: World, holder: Process, waiter: Process): Promise<Finish> {
  const { history, test } = world
  const name = `lock-at-${test.nowMs}`
  const held = await holder.node!.lock(name)
  let isReleased = false
  const granted = waiter.node!.withLock(name, () => isReleased, { timeoutMs: 600_000 }).catch(() => false)
  return async () => {
    if (held.signal.aborted) history.violate('an operation aborts no lock of a member that stays', name)
    const releasedMs = test.nowMs
    isReleased = true
    await held.release()
    if (!(await granted) || test.nowMs - releasedMs > PROMPT_MS)
      history.violate('a waiter gets a lock within 2 s of its release, and not before', name)
  }
}

function openStream({ history, test }: World, from: Process, to: Process): Finish {
  const resumed = new Deferred<void>()
  async function* source() {
    yield 1
    await resumed.promise
    yield 2
  }
  const echoes: number[] = []
  const read = async () => {
    for await (const echo of from.node!.stream(to.node!.self.nodeId, feed, source())) echoes.push(echo)
  }
  const ended = read().catch((error) => history.trace(`the open stream of ${from.name} fails: ${error}`))
  return async () => {
    const resumedMs = test.nowMs
    resumed.resolve()
    await ended
    if (String(echoes) !== '1,2' || test.nowMs - resumedMs > PROMPT_MS)
      history.violate(
        'an operation disturbs no stream between members that stay',
        `${from.name} at ${resumedMs} ms`,
      )
  }
}
