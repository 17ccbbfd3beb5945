// A process that reads commands on stdin and answers with JSON lines on stdout. Unlike `remote`, this
// protocol also works for the C++ programs and the command line.
import { spawnSync } from 'node:child_process'
import { availableParallelism } from 'node:os'
import { createInterface } from 'node:readline'
import { launch } from './launch.mjs'

const hasTaskset = spawnSync('taskset', ['--version']).error === undefined

/** Why `pin` cannot be honoured on this machine, or undefined. */
export function pinProblem(pin) {
  if (pin === 'free') return undefined
  if (!hasTaskset) return 'taskset was not found: both ends run unpinned'
  if (pin === 'two' && availableParallelism() < 2) return 'this machine has one core: both ends share it'
  return undefined
}

/** The core to pin this end to, if any. */
function coreOf(end, pin) {
  if (pin === 'free' || !hasTaskset) return undefined
  return pin === 'two' && end === 'server' && availableParallelism() > 1 ? 1 : 0
}

export class LineProcess {
  #waiting = []
  #lines = []
  #stderr = ''
  #ended

  /** `end` is server or client, for the pinning. */
  constructor(command, args, { end = 'client', pin = 'free', env = {} } = {}) {
    const core = coreOf(end, pin)
    const taskset = core === undefined ? [] : ['taskset', '-c', String(core)]
    this.process = launch([...taskset, command, ...args], { env: { ...process.env, ...env } })
    this.process.stdin.on('error', () => {})
    this.process.stderr.on('data', (text) => {
      this.#stderr = (this.#stderr + text).slice(-2000)
    })
    createInterface({ input: this.process.stdout }).on('line', (line) => this.#take(line))
    this.process.once('error', (error) => this.#end(error.message))
    this.process.once('close', (code, signal) => this.#end(`ended with ${signal ?? code}`))
  }

  get pid() {
    return this.process.pid
  }

  say(line) {
    this.process.stdin.write(`${line}\n`)
  }

  /** The next line, parsed. Rejects when the process ends first or nothing comes in time. */
  next(timeoutMs = 30_000) {
    if (this.#lines.length > 0) return Promise.resolve(this.#lines.shift())
    if (this.#ended !== undefined) return Promise.reject(this.#ended)
    return new Promise((resolve, reject) => {
      const entry = { resolve, reject }
      entry.timer = setTimeout(() => {
        this.#waiting = this.#waiting.filter((other) => other !== entry)
        reject(new Error(`no answer for ${timeoutMs / 1000} s${this.#lastError()}`))
      }, timeoutMs)
      this.#waiting.push(entry)
    })
  }

  async ask(line, timeoutMs) {
    this.say(line)
    return await this.next(timeoutMs)
  }

  kill() {
    this.process.kill('SIGKILL')
  }

  /** Asks it to stop, and kills it when it does not within two seconds. */
  async stop() {
    if (this.#ended === undefined) {
      this.say('stop')
      const closed = new Promise((resolve) => this.process.once('close', resolve))
      const timer = setTimeout(() => this.kill(), 2000)
      await closed
      clearTimeout(timer)
    }
  }

  #take(line) {
    const value = JSON.parse(line)
    const entry = this.#waiting.shift()
    if (entry === undefined) return void this.#lines.push(value)
    clearTimeout(entry.timer)
    entry.resolve(value)
  }

  #end(how) {
    this.#ended = new Error(how + this.#lastError())
    for (const entry of this.#waiting.splice(0)) {
      clearTimeout(entry.timer)
      entry.reject(this.#ended)
    }
  }

  #lastError() {
    const text = this.#stderr.trim()
    return text === '' ? '' : `: ${text.split('\n').at(-1)}`
  }
}
