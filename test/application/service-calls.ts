/** Draws the calls that go to no ledger. */
import { exportLedgers } from './export.js'
import type { Fleet } from './fleet.js'
import type { Call } from './history.js'
import type { Process } from './process.js'
import { census, chat, feed, idOf, news, notice, pages, task, work } from './services.js'
import { enqueue } from './sessions.js'
import type { Choices, World } from './world.js'

export type Action = (isInBurst: boolean) => unknown

const CONTENDED_LOCKS = 8
const REQUEST_TIMEOUT_MS = 10_000

export function drawOptions(choices: Choices) {
  return { timeoutMs: choices.oneOf([2000, 10_000, 60_000]), idempotent: choices.chance(0.3) }
}

export function serviceActions(world: World, fleet: Fleet, choices: Choices, from: Process): Action[] {
  const { history } = world
  const { node, session } = from
  const topic = choices.oneOf([news, task])
  const actions = memberActions(world, fleet, choices, from)
  if (node === undefined) return actions
  const publish = (call: Call) => {
    call.copies =
      topic === task ? node.topic(task).publish(new Date(call.id)) : node.topic(news).publish(call.id)
  }
  if (world.has('topics')) actions.push(() => history.call('publish', from, topic.topic, publish))
  if (session) {
    const { neighbour } = fleet.machines.find(({ process }) => process === from)!
    actions.push(() => enqueue(world, from, session, neighbour.process))
  }
  if (world.has('locks'))
    actions.push((isInBurst) => holdLock(world, from, choices.between(1, isInBurst ? 1000 : CONTENDED_LOCKS)))
  if (world.has('requestAll')) actions.push(() => askAll(world, from))
  if (world.has('export') && !from.isDraining && choices.chance(0.2))
    actions.push((isInBurst) => isInBurst || exportLedgers(world, from))
  return actions
}

/** The calls to one member, which the caller names or a router chooses. */
function memberActions(world: World, fleet: Fleet, choices: Choices, from: Process): Action[] {
  const { history } = world
  const sender = (from.node ?? from.client)!
  const isKnown = ({ isServing, isDraining, node }: Process) =>
    isServing && !isDraining && sender.members.some(({ uid }) => uid === node!.self.uid)
  const candidates = fleet.all.filter(
    ({ process }) => process && (!world.plan.isGraceful || isKnown(process)),
  )
  const router = choices.chance(0.7) ? from.router : undefined
  if (router === undefined && candidates.length === 0) return [() => {}]
  const { nodeId: to, process: target } = choices.oneOf(router ? fleet.machines : candidates)
  const call = (kind: Call['kind'], topic: string, perform: (call: Call) => unknown) => () =>
    history.call(kind, from, topic, (made) => {
      if (router === undefined) Object.assign(made, { target, isMisaddressed: !isKnown(target) })
      return perform(made)
    })
  const expectEcho = ({ id }: Call, got: unknown) => {
    if (String(got) !== String(id)) history.violate('a response belongs to its request', `#${id} got #${got}`)
  }
  const request = call('request', work.topic, async (made) => {
    const { timeoutMs, idempotent } = drawOptions(choices)
    Object.assign(made, { timeoutMs, idempotent: router !== undefined && idempotent })
    const response = router
      ? router.request(work, new Date(made.id), { timeoutMs, idempotent })
      : sender.request(to, work, new Date(made.id), { timeoutMs })
    expectEcho(made, await response)
  })
  const send = call('send', notice.topic, ({ id }) =>
    router ? router.send(notice, id) : sender.send(to, notice, id),
  )
  const stream = call('stream', feed.topic, async (made) => {
    const echoes: number[] = []
    const peer = router ?? sender.peer(to)
    // The id selects the kind of stream, so that it takes no draw.
    const kinds = [
      () => peer.stream(feed, [made.id]),
      () => peer.stream(pages, made.id, { timeoutMs: 60_000 }),
      () => peer.stream(chat, [made.id, made.id]),
    ]
    for await (const id of kinds[made.id % kinds.length]!()) echoes.push(idOf(world, id))
    expectEcho(made, echoes)
  })
  return [
    ...(world.has('requests') ? [request] : []),
    ...(world.has('sends') ? [send] : []),
    ...(world.has('streams') ? [stream] : []),
  ]
}

function holdLock({ history, test, lockFences }: World, from: Process, number: number) {
  const name = `lock-${number}`
  return history.call('lock', from, name, (call) =>
    from.node!.withLock(name, async ({ fence, signal }) => {
      if (fence <= (lockFences.get(name) ?? 0) && !history.had(['fault'], call.startMs, test.nowMs))
        history.violate('the fencing tokens of a lock rise', `${name} at ${test.nowMs} ms`)
      lockFences.set(name, Math.max(fence, lockFences.get(name) ?? 0))
      await test.sleep(1)
      signal.throwIfAborted()
    }),
  )
}

/** Only a member that has begun to stop may stay silent. */
function askAll({ history, processes }: World, from: Process) {
  return history.call('requestAll', from, census.topic, async (call) => {
    call.timeoutMs = REQUEST_TIMEOUT_MS
    const { silent } = await from.node!.requestAll(census, call.id).collect()
    for (const { member, error } of silent)
      if (processes.some(({ node, stopMs }) => node?.self.uid === member.uid && stopMs === undefined))
        throw error
  })
}
