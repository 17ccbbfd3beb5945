/** `skein explain`: describes the cluster state and its causes. */
import type { Command } from 'commander'
import { painter, wantsColours } from '../style.js'
import { connectAgent } from './connect.js'
import { clusterFacts, factLines, memberFacts } from './explain-lines.js'
import { namedMember } from './named-member.js'
import { type OperatorFlags, operatorCommand } from './operator-command.js'

export function explainCommand(): Command {
  return operatorCommand(
    'explain',
    'explain the cluster state: suspicions, convergence, downing and quorum',
    explain,
  ).argument('[node]', 'show one member in detail, by nodeId, address or uid')
}

async function explain(
  name: string | undefined,
  flags: OperatorFlags,
  print: (line: string) => void,
): Promise<void> {
  const client = await connectAgent(flags)
  const explanation = await client.explain()
  const member = name === undefined ? undefined : namedMember(explanation.members, name)
  if (flags.json) return print(JSON.stringify(member ?? explanation))
  const facts = member === undefined ? clusterFacts(explanation) : memberFacts(explanation, member)
  const width = process.stdout.isTTY ? process.stdout.columns : Number.POSITIVE_INFINITY
  for (const line of factLines(facts, width, painter(wantsColours(process.stdout)))) print(line)
}
