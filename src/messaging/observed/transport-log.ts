/** Logs the events of a standalone transport, with a member's texts and limits on repeats. */
import { DefaultLogger } from '../../base/options/default-logger.js'
import type { Logger } from '../../base/options/types.js'
import { inCleanContext } from '../../base/platform/async-context.js'
import { type ShellClock, systemClock } from '../../base/time/clock.js'
import { throwLater } from '../../base/time/unfaked.js'
import type { TransportEvent, TransportIdentity } from '../../transport/transport.js'
import { isAnswered } from '../answered-failures.js'
import { warnOfDeadLetter } from '../dead-letter-warnings.js'
import type { MessagingEvent } from '../endpoint.js'
import { ExceptionWarnings } from '../exception-warnings.js'
import type { ChangeListener } from '../instances/instance-changes.js'
import { type CallEvent, callEventText, connectionRejected, type EventText } from '../log/event-text.js'
import { logEvent } from '../log/log-event.js'
import { Repeats, type Series } from '../log/repeats.js'
import { callSeries, DIAL_WINDOW_MS } from '../log/series.js'

/** A pending summary must not keep the process alive. */
const BACKGROUND: Pick<ShellClock, 'schedule'> = {
  schedule(delayMs, task) {
    const timer = setTimeout(task, delayMs).unref()
    return { cancel: () => clearTimeout(timer) }
  },
}

export class TransportLog {
  /** The number of dead letters, as `deadLetters.<reason>`. */
  readonly counters: Record<string, number> = {}
  /** Undefined without a logger. */
  readonly onInstanceChanged: ChangeListener | undefined
  readonly #repeats: Repeats
  readonly #exceptions: ExceptionWarnings

  /** `isDialled` tells whether this transport calls an address. The dialer logs why such a handshake fails. */
  constructor(
    private readonly logger: Logger,
    private readonly identity: TransportIdentity,
    clock: ShellClock,
    private readonly isDialled: (address: string) => boolean,
  ) {
    this.#exceptions = new ExceptionWarnings(identity.nodeId)
    this.#repeats = new Repeats(clock === systemClock ? BACKGROUND : clock, (line, repeats) =>
      this.write(line, { repeats }),
    )
    if (logger instanceof DefaultLogger) return
    this.onInstanceChanged = (event, line) => {
      const describe = (count: number) => `${line.text} (${count} more time(s))`
      const key = `${event.router} ${event.address} ${event.state}`
      this.#writeFirst(line, { event }, { level: line.level, windowMs: DIAL_WINDOW_MS, key, describe })
    }
  }

  /** `isHeard` is true if the application listens for the event. */
  note(event: MessagingEvent | TransportEvent, isHeard: boolean): void {
    const { logger, counters } = this
    if (event.type === 'deadLetter') {
      const name = `deadLetters.${event.reason}`
      counters[name] = (counters[name] ?? 0) + event.count
    }
    if (!(logger instanceof DefaultLogger)) return this.#log(event)
    const { nodeId } = this.identity
    logEvent(logger, nodeId, event)
    if (isHeard) return
    this.#exceptions.onEvent(event)
    if (event.type === 'deadLetter') warnOfDeadLetter(logger, nodeId, event)
  }

  /** Writes a line with the node's identity. Errors of the logger are rethrown in a later task. */
  write({ level, text }: EventText, facts: object = {}): void {
    const { cluster, nodeId, uid } = this.identity
    try {
      inCleanContext(() => this.logger[level]({ cluster, nodeId, uid, ...facts }, text))
    } catch (error) {
      throwLater(error)
    }
  }

  /** Writes the pending summaries. */
  close(): void {
    this.#repeats.close()
  }

  #log(event: MessagingEvent | TransportEvent): void {
    switch (event.type) {
      case 'handlerFailed': {
        // The log is the only record of an error that no caller gets.
        const series = isAnswered(event) ? callSeries(event, 'transport') : undefined
        return this.#writeFirst(callEventText(event, 'transport'), { event }, series)
      }
      case 'deadLetter':
      case 'gated':
      case 'laneStalled':
      case 'laneRecovered':
      case 'laneRejected':
        return this.#logCallEvent(event)
      case 'badInput':
        if (!this.isDialled(event.remote)) return this.#logCallEvent(connectionRejected(event))
    }
    this.write({ level: 'debug', text: event.type }, { event })
  }

  #logCallEvent(event: CallEvent): void {
    this.#writeFirst(callEventText(event, 'transport'), { event }, callSeries(event, 'transport'))
  }

  /** A repeat appears only at debug level, and in a later summary. */
  #writeFirst({ level, text }: EventText, facts: object, series: Series | undefined): void {
    this.write({ level: this.#repeats.covers(series) ? 'debug' : level, text }, facts)
  }
}
