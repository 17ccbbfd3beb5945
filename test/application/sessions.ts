/** Each machine has a session to a neighbour. */
import type { Session } from '../../src/node/index.js'
import type { Machine } from './fleet.js'
import type { Process } from './process.js'
import { job } from './services.js'
import type { World } from './world.js'

const REOPEN_MS = 3000

/** The attempt fails while the neighbour is unknown, or the disk is bad. */
export async function openSession(world: World, machine: Machine): Promise<void> {
  const { node, process } = machine
  const options = world.has('durableSessions') ? { durable: 'jobs' } : {}
  while (process.isServing) {
    try {
      process.session ??= await node.session(machine.neighbour.nodeId, options)
      if (world.has('durableSessions')) forgetIfEnded(process, process.session)
    } catch (error) {
      world.history.trace(`${process.name} has no session: ${error}`)
    }
    await world.test.sleep(REOPEN_MS)
  }
}

/** A disk fault can also end an idle session, when it removes the handled messages from its outbox. */
function forgetIfEnded(process: Process, session: Session): void {
  session.stored().catch(() => {
    if (process.session === session) process.session = undefined
  })
}

/** Redirects the sessions to machines that are about to leave for good. */
export async function moveSessions(world: World, all: readonly Machine[], leavers: readonly Machine[]) {
  const senders = all.filter(({ neighbour }) => leavers.includes(neighbour))
  if (world.has('sessions'))
    await world.until(() => senders.every(({ process }) => process.session), 2 * REOPEN_MS)
  for (const sender of senders) {
    sender.neighbour = all.find((other) => other !== sender && !leavers.includes(other))!
    await sender.process.session?.moveTo(sender.neighbour.nodeId)
  }
}

export function enqueue(world: World, from: Process, session: Session, target: Process) {
  return world.history.call('session', from, job.topic, async (call) => {
    call.target = target
    try {
      session.send(job, new Date(call.id))
      if (!world.has('durableSessions')) return
      await session.stored()
      call.isStored = !from.isCrashed
    } catch (error) {
      // A disk fault ends a durable session. The process then opens it again.
      if (from.session === session) from.session = undefined
      throw error
    }
  })
}
