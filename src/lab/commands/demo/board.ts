/** Refreshes the demo's member table after events, and shows it when it has changed. */
import type { Line } from '../../../cli/agent-lines.js'
import type { Stamped } from './demo-agent.js'
import type { DemoFleet } from './fleet.js'
import { type Departed, memberRows } from './member-table.js'
import type { Reporter } from './report.js'

/** Debounces the events that several agents emit for one change. */
const DEBOUNCE_MS = 60

export class Board {
  readonly #fleet: DemoFleet
  readonly #report: Reporter
  /** Removed members by uid, because cluster states no longer list them. */
  readonly #departed = new Map<string, Departed>()
  #timer: NodeJS.Timeout | undefined
  /** Only one refresh runs at a time. `#needsRefresh` requests another. */
  #isRefreshing = false
  #needsRefresh = false
  #stopped = false
  /** The rows last shown, as text. */
  #shown = ''

  constructor(fleet: DemoFleet, report: Reporter) {
    this.#fleet = fleet
    this.#report = report
    fleet.onLine((_agent, line) => this.#onLine(line))
  }

  stop(): void {
    this.#stopped = true
    clearTimeout(this.#timer)
  }

  #onLine(line: Stamped<Line>): void {
    if (line.type === 'memberRemoved') {
      this.#departed.set(line.member.uid, { member: line.member, cause: line.cause })
    }
    if (this.#stopped) return
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined
      void this.#refresh()
    }, DEBOUNCE_MS)
  }

  async #refresh(): Promise<void> {
    if (this.#isRefreshing) {
      this.#needsRefresh = true
      return
    }
    this.#isRefreshing = true
    await this.show()
    this.#isRefreshing = false
    if (!this.#needsRefresh || this.#stopped) return
    this.#needsRefresh = false
    void this.#refresh()
  }

  /** Queries the agents now, and shows the table if it has changed. */
  async show(): Promise<void> {
    // Agents that are exiting or have not joined do not answer.
    const answers = await Promise.allSettled(this.#fleet.responsive.map((agent) => agent.state()))
    if (this.#stopped) return
    const states = answers.flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value] : []))
    const rows = memberRows(states, [...this.#departed.values()])
    const text = JSON.stringify(rows)
    if (rows.length === 0 || text === this.#shown) return
    this.#shown = text
    this.#report.table(rows)
  }
}
