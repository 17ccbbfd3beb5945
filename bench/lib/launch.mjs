// Starts the processes of a benchmark, and kills those that are still running when it exits.
import { spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'

/** Only catches hangs. */
const CALL_TIMEOUT_MS = 600_000

const running = new Set()
let hasExitHandlers = false

function installExitHandlers() {
  hasExitHandlers = true
  // Runs before the handlers that delete the children's folders.
  process.prependListener('exit', () => {
    for (const child of running) child.kill('SIGKILL')
  })
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(130))
}

export const runningProcesses = () => [...running]

/** Takes over a ChildProcess that was started in another way. Its `ended` resolves with the exit code. */
export function adopt(child) {
  if (!hasExitHandlers) installExitHandlers()
  running.add(child)
  child.ended = new Promise((resolve) => child.once('close', resolve)).finally(() => running.delete(child))
  return child
}

/** Starts a command line, with the options of `spawn`. */
export function launch([command, ...args], options) {
  return adopt(spawn(command, args, options))
}

/**
 * Starts the module at the URL `program` with an IPC channel, and with `settings` as JSON in its first argument.
 * `wrap` may change the command line, for example to enter a network namespace.
 */
export function launchNode(
  program,
  settings = {},
  { wrap = (words) => words, execArgv = [], stdin = 'ignore' } = {},
) {
  const words = [process.execPath, ...execArgv, fileURLToPath(program), JSON.stringify(settings)]
  return launch(wrap(words), { stdio: [stdin, 2, 2, 'ipc'] })
}

/** Sends the signal, and resolves with the exit code. */
export function terminate(child, signal = 'SIGKILL') {
  child.kill(signal)
  return child.ended
}

/**
 * Adds remote calls to a child that runs `serve`. `ready` resolves with the value that it passed to `serve`.
 * `call(name, ...args)` runs one of its handlers. Both reject if the child exits or does not reply.
 */
export function remote(child) {
  const pending = new Map()
  const replyTo = (id, name) =>
    new Promise((resolve, reject) => {
      const timer = setTimeout(() => pending.get(id)({ error: 'timed out' }), CALL_TIMEOUT_MS)
      pending.set(id, ({ result, error }) => {
        clearTimeout(timer)
        pending.delete(id)
        if (error === undefined) resolve(result)
        else reject(new Error(`${name} in process ${child.pid}: ${error}`))
      })
    })
  child.on('message', (message) => pending.get(message.replyTo)?.(message))
  child.once('close', (code, signal) => {
    for (const settle of pending.values()) settle({ error: `exited with ${signal ?? code}` })
  })
  let lastId = 0
  const call = (name, ...args) => {
    const id = ++lastId
    child.send({ callId: id, name, args }, (error) => error && pending.get(id)?.({ error: error.message }))
    return replyTo(id, name)
  }
  const ready = replyTo(0, 'startup')
  // A benchmark may kill a child without ever awaiting its startup.
  ready.catch(() => {})
  return Object.assign(child, { ready, call })
}

/** `launchNode` and `remote` together. Resolves when the child is ready. */
export async function startRemote(...args) {
  const child = remote(launchNode(...args))
  await child.ready
  return child
}
