/** Shows the exceptions of application code as process warnings, if nothing else would report them. */
import { isAnswered } from './answered-failures.js'
import { textOf } from './failures.js'

/** Topics can be generated, so the number of sources has a bound. */
const SOURCES_MAX = 64
const TEXT_LENGTH_MAX = 4096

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
    process.emitWarning(`node ${this.nodeId}: ${source} failed: ${textOf(error).slice(0, TEXT_LENGTH_MAX)}`, {
      type: 'SkeinWarning',
      code:
        event === 'unitFailed' ? 'SKEIN_UNIT_FAILED' : event ? 'SKEIN_HANDLER_FAILED' : 'SKEIN_TASK_FAILED',
      detail: stackOf(error) + advice,
    })
  }

  /** For a node without a logger or a listener. Ignores other events, and errors that a caller receives. */
  onEvent(event: { readonly type: string; readonly topic?: string; readonly error?: unknown }): void {
    if (event.type === 'handlerFailed' && !isAnswered(event))
      this.warn(handlerText(event.topic!), event.error, event.type)
  }
}

function stackOf(error: unknown): string {
  try {
    const { stack } = error as Error
    return typeof stack === 'string' ? `${stack.slice(0, TEXT_LENGTH_MAX)}\n` : ''
  } catch {
    return ''
  }
}
