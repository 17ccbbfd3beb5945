/** `skein down-unreachable`: downs all unreachable members, after a partition or the loss of machines. */

import type { Command } from 'commander'
import { nodeText } from '../../cluster/text/events.js'
import type { Member } from '../../membership/model/model.js'
import type { Print } from '../line-printer.js'
import type { AgentClient } from './agent-client.js'
import { canAsk, confirm } from './confirm.js'
import { connectAgent } from './connect.js'
import { endWait, OVERRIDE_RISK } from './found-command.js'
import { type ConfirmFlags, operatorCommand } from './operator-command.js'
import { OperatorError } from './operator-error.js'

interface DownUnreachableFlags extends ConfirmFlags {
  readonly force?: boolean
}

export function downUnreachableCommand(): Command {
  return operatorCommand<DownUnreachableFlags>(
    'down-unreachable',
    'declare all unreachable members down',
    downUnreachable,
  )
    .option('--yes', 'skip the confirmation; required without a terminal')
    .option(
      '--force',
      'continue without them even if the remaining members have no quorum (risks split brain and data loss)',
    )
}

async function downUnreachable(
  _: string | undefined,
  flags: DownUnreachableFlags,
  print: Print,
): Promise<void> {
  const client = await connectAgent(flags)
  const { unreachable, members } = await client.state()
  // Without a quorum, downed members are never removed, so --force must include them.
  const toDown = flags.force === true ? unreachable : unreachable.filter((m) => m.status !== 'down')
  // The missing voters may have been removed already.
  if (toDown.length === 0 && flags.force === true && (await isExclusiveWorkWaiting(client))) {
    const { result, overrides } = await endWait(client, flags)
    return print(flags.json ? JSON.stringify({ downed: [], overrides }) : result)
  }
  if (toDown.length === 0) {
    if (flags.json) print(JSON.stringify({ downed: [] }))
    else print('there are no unreachable members to down; nothing changed')
    return
  }
  const log = (text: string) => process.stderr.write(`${text}\n`)
  log(`unreachable, ${toDown.length} of ${members.length}:`)
  for (const member of toDown) log(`  ${nodeText(member)}, ${member.status}, uid ${member.uid}`)
  if (2 * toDown.length >= members.length)
    log(
      'That is half of the cluster or more. If they are still running, they may down this side too.' +
        (flags.force === true
          ? ' There would then be two clusters until they reconnect.'
          : ' Without a quorum they are not removed; --force overrides that.'),
    )
  if (flags.force === true) log(`--force also overrides a missing quorum. ${OVERRIDE_RISK}`)
  if (flags.yes !== true) {
    if (!canAsk()) throw new OperatorError('nothing changed: repeat it with --yes to down them')
    await confirm('They are removed permanently, and can rejoin only as new incarnations. Down them?')
  }
  const downed =
    flags.force === true ? await goOnWithout(client, unreachable) : await downAll(client, toDown, log)
  if (flags.json) print(JSON.stringify({ downed }))
  else if (flags.force === true)
    print(`${toDown.length} of ${toDown.length} declared down; the remaining members continue without them`)
  else print(`${downed.length} of ${toDown.length} declared down`)
}

async function isExclusiveWorkWaiting(client: AgentClient): Promise<boolean> {
  return (await client.explain()).authority?.wait !== undefined
}

async function goOnWithout(client: AgentClient, unreachable: readonly Member[]): Promise<readonly Member[]> {
  await client.request('/cluster/go-on-without', { nodes: unreachable.map(({ uid }) => uid) })
  return unreachable.filter(({ status }) => status !== 'down')
}

async function downAll(
  client: AgentClient,
  members: readonly Member[],
  log: (text: string) => void,
): Promise<readonly Member[]> {
  const downed: Member[] = []
  for (const member of members) {
    try {
      await client.request('/cluster/down', { node: member.uid, onlyUnreachable: true })
      downed.push(member)
    } catch (error) {
      const { code, message } = error as OperatorError
      if (code !== 'ERR_REACHABLE' && code !== 'ERR_SKEIN_NOT_MEMBER') throw error
      // The member has recovered, or was already removed.
      log(message)
    }
  }
  return downed
}
