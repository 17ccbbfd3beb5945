/** The child's side of `HostProcess`: executes commands from the parent and exits when the parent does. */
import { errorText } from '../../base/errors.js'
import { type FailureKind, failureKindOf } from './live-failure.js'
import type { ProcessWarning } from './repeated-warnings.js'

export interface HostRequest<Command> {
  readonly id: number
  readonly command: Command
}

export type HostReply<Answer> =
  | { readonly id: number; readonly ok: true; readonly answer: Answer }
  | {
      readonly id: number
      readonly ok: false
      readonly message: string
      readonly kind?: FailureKind | undefined
    }

/** Calls `answered` after a successful reply has been sent. */
export function serveCommands<Command, Answer>(
  run: (command: Command) => Promise<Answer>,
  answered: (command: Command) => void = () => {},
): void {
  process.on('disconnect', () => process.exit(0))
  // If the parent exited while this module was loading, the event has already fired.
  if (!process.connected) process.exit(0)
  process.on('message', ({ id, command }: HostRequest<Command>) => {
    run(command).then(
      (answer) => reply({ id, ok: true, answer }, () => answered(command)),
      (error: unknown) => reply({ id, ok: false, kind: failureKindOf(error), message: errorText(error) }),
    )
  })
}

/** Sends this process's warnings to the parent instead of printing them. */
export function forwardWarnings(): void {
  // Node.js prints warnings from a listener, which `--no-warnings` omits.
  if (process.listenerCount('warning') === 0) return
  process.removeAllListeners('warning')
  process.on('warning', ({ name, code = name, message, detail }: Error & Partial<ProcessWarning>) => {
    if (process.connected)
      process.send?.({ warning: { code, message, detail } }, undefined, undefined, () => {})
  })
}

/** Sends a reply unless the parent has exited. */
function reply<Answer>(message: HostReply<Answer>, then = () => {}): void {
  if (process.connected) process.send?.(message, undefined, undefined, then)
}
