// Starts a run's brokers and workers. Workers use node:cluster, which Socket.IO's cluster adapter requires.
import { spawn, spawnSync } from 'node:child_process'
import cluster from 'node:cluster'
import { once } from 'node:events'
import { readdirSync, readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { freePort } from '../../lib/free-port.mjs'

const ANSWER_TIMEOUT_MS = 120_000
const BROKERS = {
  redis: ['redis-server', (port) => ['--bind', '127.0.0.1', '--port', port, '--save', ''], /Ready to accept/],
  nats: ['nats-server', (port) => ['-a', '127.0.0.1', '-p', port], /Server is ready/],
}

const running = new Set()
process.on('exit', () => {
  for (const child of running) child.kill('SIGKILL')
})
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))

/** Drops the kinds whose broker is not installed. */
export function available(kinds) {
  return kinds.filter((kind) => {
    const [program] = BROKERS[kind] ?? []
    if (program === undefined || spawnSync(program, ['--version']).error === undefined) return true
    console.log(`${kind} is left out: no ${program} on the PATH`)
    return false
  })
}

/** Resolves with the broker's port, or with undefined if `kind` needs no broker. */
export async function startBroker(kind) {
  if (!(kind in BROKERS)) return undefined
  const [program, argumentsFor, ready] = BROKERS[kind]
  const port = await freePort()
  const child = spawn(program, argumentsFor(String(port)), { stdio: ['ignore', 'pipe', 'pipe'] })
  running.add(child)
  await new Promise((resolve, reject) => {
    child.once('exit', () => reject(new Error(`${program} has ended`)))
    for (const output of [child.stdout, child.stderr])
      createInterface(output).on('line', (line) => ready.test(line) && resolve())
  })
  return port
}

/** Starts a worker. Its `ask(name, ...args)` calls an export of `module` in that process. */
export async function startWorker(module) {
  cluster.schedulingPolicy = cluster.SCHED_NONE
  cluster.setupPrimary({ exec: fileURLToPath(new URL('worker.mjs', import.meta.url)), args: [module] })
  const worker = cluster.fork({ NODE_PATH: fileURLToPath(new URL('../node_modules', import.meta.url)) })
  running.add(worker.process)
  // The cluster adapter keeps writing to a killed worker.
  worker.on('error', () => {})
  await once(worker, 'message', { signal: AbortSignal.timeout(ANSWER_TIMEOUT_MS) })
  let lastId = 0
  const ask = (name, ...given) =>
    new Promise((resolve, reject) => {
      const id = ++lastId
      const timer = setTimeout(() => reject(new Error(`${module}: no answer to ${name}`)), ANSWER_TIMEOUT_MS)
      worker.on('message', function take({ answers, result, error }) {
        if (answers !== id) return
        worker.off('message', take)
        clearTimeout(timer)
        if (error === undefined) resolve(result)
        else reject(new Error(`${module}: ${name}: ${error}`))
      })
      worker.send({ asks: id, name, given })
    })
  return { ask, kill: () => worker.process.kill('SIGKILL') }
}

/** The running processes that are not in `before`. */
export const processesSince = (before = []) => [...running].filter((child) => !before.includes(child))

/** CPU time in µs per operation of `work`. Includes this process, which relays for the cluster adapter. */
export async function processorTimeOf(processes, work) {
  const nanoseconds = () => {
    let sum = 0
    for (const { pid } of [process, ...processes])
      for (const task of readdirSync(`/proc/${pid}/task`))
        sum += Number.parseInt(readFileSync(`/proc/${pid}/task/${task}/schedstat`, 'utf8'), 10)
    return sum
  }
  const before = nanoseconds()
  const { count } = await work()
  return (nanoseconds() - before) / 1000 / count
}

export async function endAll() {
  const children = [...running].filter(({ exitCode, signalCode }) => exitCode === null && signalCode === null)
  running.clear()
  await Promise.all(children.map((child) => child.kill('SIGKILL') && once(child, 'exit')))
}
