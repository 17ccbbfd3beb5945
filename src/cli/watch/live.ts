/** Runs the full-screen view of `skein watch` until the user quits or the node stops. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { WatchedEvents } from '../../operate/control-socket/protocol.js'
import { wallClockMs } from '../agent-lines.js'
import { ENDING_SIGNALS, EXIT } from '../exit.js'
import type { AgentClient } from '../operate/agent-client.js'
import { disconnectedError } from '../operate/connect.js'
import { LiveScreen } from '../operate/live-screen.js'
import { membersLines } from '../operate/members-table.js'
import { membersView } from '../operate/members-view.js'
import { painter, wantsColours } from '../style.js'
import { type EventLine, receivedText } from './event-lines.js'
import { Keyboard } from './keyboard.js'
import { pageLines, type Seen } from './page.js'
import { arranged, DEFAULT_SETTINGS, type Key, press } from './view-settings.js'

/** Keeps displayed ages current. */
const REDRAW_INTERVAL_MS = 1000
/** The polling interval for explanations. It grows with the cluster size. */
const EXPLAIN_INTERVAL_MS = 1000
const EXPLAIN_MS_PER_MEMBER = 2
/** The scrollback limit. */
const EVENTS_MAX = 1000
/** The delay before redrawing after SIGTSTP, in case the signal is ignored. */
const STOPPING_MS = 50

export async function watchLive(client: AgentClient, print: (line: string) => void): Promise<void> {
  const page = new LivePage(print)
  const polling = new AbortController()
  void pollExplanation(client, page, polling.signal)
  try {
    for await (const { state, happened, closed } of client.follow()) {
      if (happened !== undefined) page.happened(happened)
      // A node that has left has no members, so keep its last view.
      if (state !== undefined && state.members.length > 0) page.saw({ view: membersView(state) })
      if (closed === undefined) continue
      page.close()
      return print(`the agent has stopped: ${closed.reason}`)
    }
    throw disconnectedError(client)
  } finally {
    polling.abort()
    page.close()
  }
}

/** Polls until `signal` aborts, also after errors. */
async function pollExplanation(client: AgentClient, page: LivePage, signal: AbortSignal): Promise<void> {
  let members = 0
  while (!signal.aborted) {
    try {
      const { explanation } = await client.ask({ cmd: 'explain' })
      members = explanation!.members.length
      page.saw({ explanation, fault: undefined })
    } catch (error) {
      page.saw({ fault: (error as Error).message })
    }
    const waitMs = EXPLAIN_INTERVAL_MS + members * EXPLAIN_MS_PER_MEMBER
    await sleep(waitMs, undefined, { signal }).catch(() => {})
  }
}

class LivePage {
  readonly #print: (line: string) => void
  readonly #screen = new LiveScreen(process.stdout)
  readonly #keyboard: Keyboard
  readonly #paint = painter(wantsColours(process.stdout))
  readonly #timer: NodeJS.Timeout
  #seen: Partial<Seen> = {}
  #events: EventLine[] = []
  #settings = DEFAULT_SETTINGS
  #isOpen = true

  constructor(print: (line: string) => void) {
    this.#print = print
    this.#keyboard = new Keyboard(process.stdin, {
      key: (key) => this.#press(key),
      interrupt: () => this.#quit(),
      sleep: () => this.#suspend(),
    })
    this.#keyboard.open()
    this.#timer = setInterval(this.#draw, REDRAW_INTERVAL_MS)
    process.stdout.on('resize', this.#draw)
    process.on('SIGCONT', this.#resume)
    for (const signal of ENDING_SIGNALS) process.once(signal, this.#onSignal)
  }

  saw(update: Partial<Seen>): void {
    this.#seen = { ...this.#seen, ...update }
    this.#draw()
  }

  /** Appends events, except those at debug level. */
  happened({ events, missed }: WatchedEvents): void {
    const lines = events.map((event) => ({ atMs: event.at, ...receivedText(event) }))
    const gap: EventLine[] =
      missed === 0
        ? []
        : [{ atMs: lines[0]!.atMs, level: 'warn', text: `${missed} earlier event(s) were missed` }]
    this.#events = [...this.#events, ...gap, ...lines.filter(({ level }) => level !== 'debug')].slice(
      -EVENTS_MAX,
    )
    this.#draw()
  }

  /** Restores the terminal and prints the last member table. Idempotent. */
  close(): void {
    if (!this.#isOpen) return
    this.#isOpen = false
    clearInterval(this.#timer)
    process.stdout.off('resize', this.#draw)
    process.off('SIGCONT', this.#resume)
    for (const signal of ENDING_SIGNALS) process.off(signal, this.#onSignal)
    this.#restoreTerminal()
    const { view } = this.#seen
    if (view === undefined) return
    const space = { width: process.stdout.columns, height: process.stdout.rows - 1 }
    for (const line of membersLines(view, space, this.#paint, wallClockMs())) this.#print(line)
  }

  readonly #draw = (): void => {
    const { view, explanation, fault } = this.#seen
    if (view === undefined || !this.#isOpen) return
    const { columns: width, rows: height } = process.stdout
    const look = { width, height, paint: this.#paint, nowMs: wallClockMs() }
    this.#screen.draw(pageLines({ view, explanation, fault, events: this.#events }, this.#settings, look))
  }

  #press(key: Key): void {
    const rows = arranged(this.#seen.view?.members ?? [], this.#settings)
    const pageRows = Math.floor(process.stdout.rows / 2)
    const settings = press(this.#settings, key, { rows, events: this.#events.length, pageRows })
    if (settings === undefined) return this.#quit()
    this.#settings = settings
    this.#draw()
  }

  #quit(): void {
    this.close()
    process.exit(EXIT.done)
  }

  /** Restores the terminal, then raises the signal again. */
  readonly #onSignal = (signal: NodeJS.Signals): void => {
    this.close()
    process.kill(process.pid, signal)
  }

  /** Suspends the whole process group, as Ctrl-Z normally does, so that a wrapper such as npx stops too. */
  #suspend(): void {
    if (process.platform === 'win32') return
    this.#restoreTerminal()
    process.kill(0, 'SIGTSTP')
    setTimeout(this.#resume, STOPPING_MS)
  }

  /** Reinitializes the terminal, whose mode the shell may have changed. */
  readonly #resume = (): void => {
    if (!this.#isOpen) return
    this.#restoreTerminal()
    this.#keyboard.open()
    this.#draw()
  }

  #restoreTerminal(): void {
    this.#keyboard.close()
    this.#screen.close()
  }
}
