/** `skein members`: lists the members with their status and reachability. */
import type { Command } from 'commander'
import type { Closed } from '../../cluster/events/events.js'
import { timeOfDay, wallClockMs } from '../agent-lines.js'
import type { Print } from '../line-printer.js'
import { isLive, painter, wantsColours } from '../style.js'
import { watchLive } from '../watch/live.js'
import type { AgentClient } from './agent-client.js'
import { connectAgent, disconnectedError, views } from './connect.js'
import { membersLines, type TableSpace } from './members-table.js'
import { type MemberRow, type MembersView, membersView } from './members-view.js'
import { type OperatorFlags, operatorCommand } from './operator-command.js'

interface MembersFlags extends OperatorFlags {
  readonly watch?: boolean
}

export function membersCommand(): Command {
  return operatorCommand<MembersFlags>(
    'members',
    'list the members with their status and reachability',
    members,
  ).option('--watch', 'keep updating: like `skein watch` on a terminal, otherwise one line per change')
}

async function members(_: string | undefined, flags: MembersFlags, print: Print): Promise<void> {
  const client = await connectAgent(flags)
  if (flags.watch !== true) {
    const view = membersView(await client.state())
    if (flags.json) print(jsonLine(view))
    else printTable(view, print)
  } else if (flags.json) await watch(client, (view) => print(jsonLine(view)))
  else if (isLive(process.stdout)) await watchLive(client, print)
  else await watchChanges(client, print)
}

/** Adds the current time as `at`. */
function jsonLine(view: MembersView): string {
  return JSON.stringify({ at: wallClockMs(), ...view })
}

/** Prints all members, regardless of the terminal's height. */
function printTable(view: MembersView, print: Print): void {
  const width = process.stdout.isTTY ? process.stdout.columns : Number.POSITIVE_INFINITY
  for (const line of lines(view, { width, height: Number.POSITIVE_INFINITY })) print(line)
}

function lines(view: MembersView, space: TableSpace): string[] {
  return membersLines(view, space, painter(wantsColours(process.stdout)), wallClockMs())
}

/** Shows each view until the node stops. Throws if it disconnects without a close reason. */
async function watch(client: AgentClient, show: (view: MembersView) => void): Promise<Closed> {
  for await (const item of views(client)) {
    if ('reason' in item) return item
    show(membersView(item))
  }
  throw disconnectedError(client)
}

async function watchChanges(client: AgentClient, print: Print): Promise<void> {
  let shown: MembersView | undefined
  const closed = await watch(client, (view) => {
    if (shown === undefined) printTable(view, print)
    else for (const line of changeLines(shown, view)) print(`${timeOfDay(wallClockMs())} ${line}`)
    shown = view
  })
  print(`${timeOfDay(wallClockMs())} the agent has stopped: ${closed.reason}`)
}

/** Describes the differences between two views, one per line, for `members --watch` in a pipe. */
export function changeLines(before: MembersView, after: MembersView): string[] {
  const known = new Map(before.members.map((m) => [m.uid, m]))
  const lines = after.members.flatMap((m) => memberChanges(known.get(m.uid), m))
  const remainingUids = new Set(after.members.map((m) => m.uid))
  const gone = before.members.filter((m) => !remainingUids.has(m.uid)).map((m) => `${nameOf(m)}: removed`)
  const [oldLeader, newLeader] = [before, after].map(leaderOf)
  return [...gone, ...lines, ...(oldLeader === newLeader ? [] : [`leader: ${oldLeader} -> ${newLeader}`])]
}

function memberChanges(before: MemberRow | undefined, after: MemberRow): string[] {
  if (before === undefined) return [`${nameOf(after)}: new, ${after.status}, ${after.reachability}`]
  const changes = (['status', 'reachability'] as const).filter((field) => before[field] !== after[field])
  return changes.map((field) => `${nameOf(after)}: ${before[field]} -> ${after[field]}`)
}

function leaderOf({ members }: MembersView): string {
  const leader = members.find((m) => m.leader)
  return leader === undefined ? 'none' : nameOf(leader)
}

function nameOf({ nodeId, address }: MemberRow): string {
  return nodeId === address ? address : `${nodeId} (${address})`
}
