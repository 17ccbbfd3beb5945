/** The exit codes of all commands. Scripts and supervisors may rely on them. */
export const EXIT = {
  done: 0,
  failed: 1,
  notBegun: 2,
  removed: 3,
  unavailable: 4,
  rejected: 5,
  noHandler: 6,
  timedOut: 7,
  invalid: 8,
  declared: 9,
  SIGINT: 130,
  SIGPIPE: 141,
  SIGTERM: 143,
} as const

export type ExitName = keyof typeof EXIT

const MEANINGS: Readonly<Record<ExitName, string>> = {
  done: 'success; for an agent: it left the cluster',
  failed: 'refused or failed; for a test: a check failed',
  notBegun: 'usage error, no node could be reached, or several nodes match',
  removed: 'an agent with --no-rejoin was removed from the cluster; restart it to rejoin',
  unavailable: 'call: the service is unreachable or busy',
  rejected: 'call: the handshake failed, as with a wrong secret, certificate or name',
  noHandler: 'call: the topic has no handler, or the service is shutting down',
  timedOut: 'call: the time is over',
  invalid: 'call: the value is invalid for the topic',
  declared: 'call: the handler answered with a declared error',
  SIGINT: 'interrupted by Ctrl-C; results may be partial',
  SIGPIPE: 'the output pipe was closed',
  SIGTERM: 'terminated by SIGTERM; results may be partial',
}

/** Signals on which a command prints its partial results and exits. */
export const ENDING_SIGNALS = ['SIGINT', 'SIGTERM'] as const
export type EndingSignal = (typeof ENDING_SIGNALS)[number]

/** Calls `listener` for each of these signals, until the returned function is called. */
export function onEndingSignal(listener: (signal: EndingSignal) => void): () => void {
  for (const signal of ENDING_SIGNALS) process.on(signal, listener)
  return () => {
    for (const signal of ENDING_SIGNALS) process.off(signal, listener)
  }
}

/** Formats the exit codes for `skein --help`. */
export function exitTable(): string {
  const lines = Object.entries(EXIT).map(([name, code]) => `  ${code}`.padEnd(7) + MEANINGS[name as ExitName])
  return ['', 'Exit codes:', ...lines].join('\n')
}

/** Formats the exit codes for one command's help. */
export function exitHelp(meanings: Partial<Readonly<Record<ExitName, string>>>): string {
  const listed = Object.entries(meanings).map(([name, text]) => `${EXIT[name as ExitName]} ${text}`)
  return `\nExit codes: ${listed.join('; ')}.`
}
