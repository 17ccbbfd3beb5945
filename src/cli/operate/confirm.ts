/** Asks for confirmation before an irreversible action. */
import { createInterface } from 'node:readline/promises'
import { OperatorError } from './operator-error.js'

/** True if the command runs interactively. */
export function canAsk(): boolean {
  return process.stdin.isTTY === true && process.stderr.isTTY === true
}

/** Prompts on stderr, to keep stdout clean. Throws unless the answer is yes. */
export async function confirm(question: string): Promise<void> {
  const reader = createInterface({ input: process.stdin, output: process.stderr })
  const closed = new AbortController()
  // Ctrl-D and Ctrl-C mean no.
  reader.once('close', () => closed.abort())
  try {
    const answer = await reader.question(`${question} [y/N] `, { signal: closed.signal })
    if (/^y(es)?$/i.test(answer.trim())) return
  } catch {
    process.stderr.write('\n')
  } finally {
    reader.close()
  }
  throw new OperatorError('nothing changed')
}
