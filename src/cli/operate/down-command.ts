/** `skein down`: permanently removes a member. */
import type { Command } from 'commander'
import { nodeText } from '../../cluster/text/events.js'
import type { Member } from '../../membership/model/model.js'
import type { Print } from '../line-printer.js'
import { canAsk, confirm } from './confirm.js'
import { connectAgent } from './connect.js'
import { namedMember } from './named-member.js'
import { type ConfirmFlags, operatorCommand } from './operator-command.js'

export function downCommand(): Command {
  return operatorCommand<ConfirmFlags>(
    'down',
    'declare a member down, which permanently removes its incarnation',
    down,
  )
    .argument('<node>', 'nodeId, address or uid')
    .option('--yes', 'skip the confirmation')
}

async function down(name: string | undefined, flags: ConfirmFlags, print: Print): Promise<void> {
  const client = await connectAgent(flags)
  const state = await client.state()
  const member = namedMember(state.members, name!)
  if (flags.yes !== true && canAsk()) {
    await confirm(
      `${nodeText(member)} is ${member.status} and ${member.reachability}. ${consequence(member)} Down it?`,
    )
  }
  // Use the uid, so that a node that restarted during the prompt is not downed.
  await client.request('/cluster/down', { node: member.uid })
  if (flags.json) print(JSON.stringify({ downed: [member] }))
  else print(`${nodeText(member)} is down. ${consequence(member)}`)
}

function consequence({ uid }: Member): string {
  return `Its incarnation ${uid} is removed permanently; the node can rejoin only as a new incarnation.`
}
