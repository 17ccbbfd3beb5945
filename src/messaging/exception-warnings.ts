/** Shows the exceptions of application code as process warnings, if nothing else would report them. */
import { warnProcess } from '../base/options/log-boundary.js'
import { isAnswered } from './answered-failures.js'
import { textOf } from './failures.js'

/** Topics can be generated, so the number of sources has a bound. */
const SOURCES_MAX = 64
const STACK_LINES_MAX = 32

export function handlerText(topic: string): string {
  return `the handler of ${JSON.stringify(topic)}`
}

export class ExceptionWarnings {
  readonly #warned = new Set<string>()

  constructor(private readonly nodeId: string) {}

  /** Warns once per `source`. `event` is the type of the event that reports each such exception, if any. */
  warn(source: string, error: unknown, event?: 'handlerFailed' | 'unitFailed'): void {
    const warned = this.#warned
    if (warned.size >= SOURCES_MAX || warned.has(source)) return
    warned.add(source)
    const scope = warned.size < SOURCES_MAX ? 'from this source' : 'from any source'
    const remedy = event === undefined ? 'Pass' : `Listen for \`${event}\`, or pass`
    const advice = `Further errors ${scope} are not shown. ${remedy} a \`logger\` to see all of them.`
    const code =
      event === 'unitFailed' ? 'SKEIN_UNIT_FAILED' : event ? 'SKEIN_HANDLER_FAILED' : 'SKEIN_TASK_FAILED'
    warnProcess(`node ${this.nodeId}: ${source} failed: ${textOf(error)}`, code, [...stackOf(error), advice])
  }

  /** For a node without a logger or a listener. Ignores other events, and errors that a caller receives. */
  onEvent(event: { readonly type: string; readonly topic?: string; readonly error?: unknown }): void {
    if (event.type === 'handlerFailed' && !isAnswered(event))
      this.warn(handlerText(event.topic!), event.error, event.type)
  }
}

/** Returns the lines of the stack. The error's message stays within the first, whatever line breaks it has. */
function stackOf(error: unknown): string[] {
  try {
    const { stack, message = '' } = error as Error
    if (typeof stack !== 'string') return []
    const at = stack.indexOf(message)
    const end = at < 0 ? 0 : at + message.length
    const [rest, ...frames] = stack.slice(end).split('\n', STACK_LINES_MAX)
    return [stack.slice(0, end) + rest, ...frames]
  } catch {
    return []
  }
}
