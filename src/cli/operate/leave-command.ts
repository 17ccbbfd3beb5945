/** `skein leave`: starts a graceful leave and waits for it to finish. */
import type { Command } from 'commander'
import type { Closed } from '../../cluster/events/events.js'
import { blockersText, nodeText } from '../../cluster/text/events.js'
import type { ClusterState, Member } from '../../membership/model/model.js'
import { whole } from '../flag-parser.js'
import type { Print } from '../line-printer.js'
import type { AgentClient } from './agent-client.js'
import { connectAgent, disconnectedError, views } from './connect.js'
import { namedMember } from './named-member.js'
import { type OperatorFlags, operatorCommand } from './operator-command.js'
import { OperatorError } from './operator-error.js'

interface LeaveFlags extends OperatorFlags {
  readonly timeoutMs: number
}

export function leaveCommand(): Command {
  return operatorCommand<LeaveFlags>(
    'leave',
    'make a member leave gracefully, and wait until it has left',
    leave,
  )
    .argument('[node]', 'nodeId, address or uid (default: the node that this command connects to)')
    .option('--timeout-ms <ms>', 'how long to wait', whole, 30_000)
}

async function leave(name: string | undefined, flags: LeaveFlags, print: Print): Promise<void> {
  const client = await connectAgent(flags)
  const { who } = client
  if (who?.status === 'starting' && name === undefined) {
    await client.request('/control/leave', {})
    print(flags.json ? JSON.stringify({ left: null }) : `${who.nodeId} has not joined yet, and stops trying`)
    return
  }
  const member = await departure(client, name, flags.timeoutMs)
  print(flags.json ? JSON.stringify({ left: member }) : `${nodeText(member)} has left`)
}

/** Resolves with the member that left. Rejects if it was downed, or on a timeout. */
async function departure(client: AgentClient, name: string | undefined, timeoutMs: number): Promise<Member> {
  const late = AbortSignal.timeout(timeoutMs)
  let member: Member | undefined
  let view: ClusterState | undefined
  try {
    for await (const item of views(client, late)) {
      if (member && view && member.uid !== view.self.uid && hasEnded(view.self, item))
        throw unknownOutcome(member, view.self)
      if ('reason' in item) return hasLeft(member!, item)
      view = item
      if (member === undefined) {
        member = name === undefined ? view.self : namedMember(view.members, name)
        // Subscribe first: the only member of a cluster would exit before a later subscription started.
        await client.request('/cluster/leave', { node: member.uid })
      } else if (isGone(member, view)) return hasLeft(member, view)
    }
  } catch (error) {
    throw late.aborted ? new OperatorError(lateText(member, view, timeoutMs), 'ERR_TIMEOUT') : error
  }
  throw disconnectedError(client)
}

/** A node that rejoins continues under a new uid, and no longer knows the members. */
function hasEnded(self: Member, next: ClusterState | Closed): boolean {
  return 'reason' in next || next.self.uid !== self.uid
}

function unknownOutcome(member: Member, self: Member): OperatorError {
  return new OperatorError(
    `${nodeText(member)} may still be leaving: the connected node ${self.nodeId} is no longer a member. Check with "skein members" on another node`,
  )
}

/** The connected node's own leave ends with its close message instead. */
function isGone({ uid }: Member, { self, members }: ClusterState): boolean {
  return uid !== self.uid && !members.some((m) => m.uid === uid)
}

function hasLeft(member: Member, end: ClusterState | Closed): Member {
  const downed = 'reason' in end ? end.reason !== 'left' : end.quarantined.some((q) => q.uid === member.uid)
  if (!downed) return member
  const how = 'reason' in end ? end.reason : 'downed'
  throw new OperatorError(`${nodeText(member)} did not leave: it was ${how} meanwhile`)
}

function lateText(member: Member | undefined, view: ClusterState | undefined, timeoutMs: number): string {
  if (member === undefined) return `the agent does not answer within ${timeoutMs} ms; nothing changed`
  const blockers = view?.blockers ?? []
  const why = blockers.length === 0 ? '' : `. Convergence waits: ${blockersText(blockers)}`
  return `${nodeText(member)} is still leaving after ${timeoutMs} ms, and will keep trying${why}`
}
