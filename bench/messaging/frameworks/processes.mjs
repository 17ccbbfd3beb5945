// Starts a run's brokers and workers. Workers use node:cluster, which Socket.IO's cluster adapter requires.
import { spawnSync } from 'node:child_process'
import cluster from 'node:cluster'
import { readdirSync, readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { freePort } from '../../lib/free-port.mjs'
import { adopt, launch, remote, runningProcesses, terminate } from '../../lib/launch.mjs'

const BROKERS = {
  redis: ['redis-server', (port) => ['--bind', '127.0.0.1', '--port', port, '--save', ''], /Ready to accept/],
  nats: ['nats-server', (port) => ['-a', '127.0.0.1', '-p', port], /Server is ready/],
}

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
  const child = launch([program, ...argumentsFor(String(port))], { stdio: ['ignore', 'pipe', 'pipe'] })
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
  const worker = cluster.fork({ NODE_PATH: fileURLToPath(new URL('../../node_modules', import.meta.url)) })
  // The cluster adapter keeps writing to a killed worker.
  worker.on('error', () => {})
  const child = remote(adopt(worker.process))
  await child.ready
  return { ask: child.call, kill: () => child.kill('SIGKILL') }
}

/** The running processes that are not in `before`. */
export const processesSince = (before = []) => runningProcesses().filter((child) => !before.includes(child))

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
  await Promise.all(runningProcesses().map((child) => terminate(child)))
}
