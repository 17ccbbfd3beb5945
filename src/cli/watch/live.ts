/** Runs the full-screen view of `skein watch` until the user quits or the node stops. */

import { emitKeypressEvents, type Key as Pressed } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { wallClockMs } from '../agent-lines.js'
import { ENDING_SIGNALS, EXIT } from '../exit.js'
import type { AgentClient } from '../operate/agent-client.js'
import { disconnectedError } from '../operate/connect.js'
import { type EventJson, follow, GAP_TEXT } from '../operate/follow.js'
import { membersLines } from '../operate/members-table.js'
import { membersView } from '../operate/members-view.js'
import { painter, wantsColours } from '../style.js'
import { type EventLine, receivedText } from './event-lines.js'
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
    for await (const { state, events, hasGap = false, closed } of follow(client)) {
      if (events.length > 0 || hasGap) page.happened(events, hasGap)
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
      const explanation = await client.explain()
      members = explanation.members.length
      page.saw({ explanation, fault: undefined })
    } catch (error) {
      page.saw({ fault: (error as Error).message })
    }
    const waitMs = EXPLAIN_INTERVAL_MS + members * EXPLAIN_MS_PER_MEMBER
    await sleep(waitMs, undefined, { signal }).catch(() => {})
  }
}

class LivePage {
  readonly #screen = new LiveScreen(process.stdout)
  readonly #keyboard: Keyboard
  readonly #paint = painter(wantsColours(process.stdout))
  readonly #timer: NodeJS.Timeout
  #seen: Partial<Seen> = {}
  #events: EventLine[] = []
  #settings = DEFAULT_SETTINGS
  #isOpen = true

  constructor(private readonly print: (line: string) => void) {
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
  happened(events: readonly EventJson[], hasGap: boolean): void {
    const lines = events.map((event) => ({ atMs: event.at, ...receivedText(event) }))
    const gap: EventLine[] = hasGap
      ? [{ atMs: lines[0]?.atMs ?? wallClockMs(), level: 'warn', text: GAP_TEXT }]
      : []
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
    for (const line of membersLines(view, space, this.#paint, wallClockMs())) this.print(line)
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

/** Reads single key presses in raw mode, and restores the terminal mode on close. */
class Keyboard {
  readonly #stream: NodeJS.ReadStream
  readonly #listener: (text: string | undefined, key: Pressed) => void

  /** `interrupt` handles Ctrl-C and `sleep` Ctrl-Z, which raise no signals in raw mode. */
  constructor(stream: NodeJS.ReadStream, on: { key(key: Key): void; interrupt(): void; sleep(): void }) {
    this.#stream = stream
    this.#listener = (text = '', { name, ctrl }) => {
      if (ctrl === true && name === 'c') on.interrupt()
      else if (ctrl === true && name === 'z') on.sleep()
      else if (ctrl !== true) on.key({ name, text })
    }
  }

  /** Does nothing unless the stream is a terminal. */
  open(): void {
    if (!this.#stream.isTTY) return
    emitKeypressEvents(this.#stream)
    this.#stream.on('keypress', this.#listener).setRawMode(true).resume()
  }

  close(): void {
    if (!this.#stream.isTTY) return
    this.#stream.off('keypress', this.#listener).setRawMode(false).pause()
  }
}

/** Switches to the alternate screen, hides the cursor and disables line wrapping. */
const ENTER = '\x1b[?1049h\x1b[?25l\x1b[?7l'
const LEAVE = '\x1b[?7h\x1b[?25h\x1b[?1049l'
const HOME = '\x1b[H'
const CLEAR_LINE = '\x1b[K'
const CLEAR_BELOW = '\x1b[J'

/** Draws a full-screen page, and restores the terminal afterwards. */
class LiveScreen {
  /** Restores the terminal when the process exits, unless a signal kills it. */
  private readonly onExit = () => this.stream.write(LEAVE)
  private entered = false

  constructor(private readonly stream: NodeJS.WriteStream) {}

  /** The lines must fit the terminal. Skips the frame under backpressure. */
  draw(lines: readonly string[]): void {
    if (this.stream.writableNeedDrain) return
    if (!this.entered) {
      this.entered = true
      process.on('exit', this.onExit)
      this.stream.write(ENTER)
    }
    // One write, so that no half-drawn page is seen; no line feed after the last line, which would scroll.
    this.stream.write(HOME + lines.map((line) => line + CLEAR_LINE).join('\r\n') + CLEAR_BELOW)
  }

  close(): void {
    if (!this.entered) return
    this.entered = false
    process.off('exit', this.onExit)
    this.stream.write(LEAVE)
  }
}
