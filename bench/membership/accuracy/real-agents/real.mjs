// Injects the faults of one simulated run into a new cluster of real agents, each on an emulated host.
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { getPriority } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { Meter } from '../../../../dist/lab/accuracy/protocols/meter.js'
import { SHIPPED } from '../../../../dist/lab/accuracy/scenarios.js'
import { terminate } from '../../../lib/launch.mjs'
import { until } from '../../../lib/until.mjs'

const NODES = Array.from({ length: SHIPPED.nodes }, (_, node) => node)
const FAILING_NODE = SHIPPED.nodes - 1
const WARM_UP_MS = 5000
const WAIT_MS = { min: 12_000, max: 40_000 }

/** Each cluster has its own port, because the kernel still retransmits for the previous one. */
let lastPort = 7400

/** Resolves with the log of the run. `freezeErrorMs` is the most by which a freeze was too long. */
export async function runReal(cluster, faults) {
  await sleep(WARM_UP_MS)
  const log = cluster.log
  const isInitial = ({ atMs }) => atMs === 0
  for (const { name, args } of faults.filter(isInitial)) await cluster[name](...args)
  log.length = 0
  const [packetsBefore, startMs] = [cluster.packets(), Date.now()]
  for (const fault of faults.filter((one) => !isInitial(one))) {
    await sleep(Math.max(0, startMs + fault.atMs - Date.now()))
    log.push({ ...fault, atMs: Date.now(), isFailure: fault === faults.at(-1) })
    await cluster[fault.name](...fault.args)
  }
  const failedMs = log.find(({ isFailure }) => isFailure).atMs
  await sleep(Math.max(0, failedMs + WAIT_MS.min - Date.now()))
  while (Date.now() < failedMs + WAIT_MS.max && !Number.isFinite(evaluate(log).detectionMs)) await sleep(1000)
  const nodeSeconds = (FAILING_NODE * (Date.now() - startMs)) / 1000
  const packetsPerNodeSecond = (cluster.packets() - packetsBefore) / nodeSeconds
  return { log: [...log], packetsPerNodeSecond, freezeErrorMs: cluster.freezeErrorMs }
}

/** Evaluates a log with the meter of the simulation. */
export function evaluate(log) {
  let nowMs = 0
  const meter = new Meter(SHIPPED.nodes, () => nowMs)
  for (const entry of log.toSorted((a, b) => a.atMs - b.atMs)) {
    nowMs = entry.atMs
    if (entry.isFailure) meter.markFailed(FAILING_NODE)
    else if ('observer' in entry) meter.misses(entry.observer, entry.subject, entry.isFailed)
    else meter.markStall()
  }
  return {
    detectionMs: meter.detectedAfterMs('cluster')[0],
    falsePositives: meter.oncePerStall(meter.mistakes('cluster').atMs).length,
    viewChanges: meter.viewChanges(),
  }
}

/** The fault methods have the names and arguments of `Testbed`. */
export class RealCluster {
  freezeErrorMs = 0
  log = []
  #network
  #agents = []
  #filtered = new Set()

  constructor(network) {
    this.#network = network
  }

  async start(startAgent, nice) {
    const port = ++lastPort
    const addressOf = (node) => `${this.#network.address(node)}:${port}`
    // Linux may share the CPU by session, so each agent has its own. The kernel kills it if this process dies.
    const prefix = ['setsid', 'nice', '-n', `${nice - getPriority()}`, 'setpriv', '--pdeathsig', 'KILL']
    for (const node of NODES) {
      const wrap = (words) => this.#network.command(node, [...prefix, ...words])
      const onChange = (change) => this.log.push({ ...change, observer: node })
      this.#agents.push(
        await startAgent({
          node,
          listen: addressOf(node),
          seeds: NODES.slice(0, Math.max(1, node)).map(addressOf),
          wrap,
          onChange,
        }),
      )
    }
  }

  async form() {
    await this.#agents[0].join?.()
    await Promise.all(this.#agents.slice(1).map((agent) => agent.join?.()))
    for (const agent of this.#agents)
      await until(async () => (await agent.memberCount()) === NODES.length, 'the cluster to form')
  }

  /** The IP packets that the hosts of the surviving agents have sent. */
  packets() {
    return this.#agents.slice(0, FAILING_NODE).reduce((sum, { child }) => {
      const [names, values] = readFileSync(`/proc/${child.pid}/net/snmp`, 'latin1').split('\n')
      return sum + Number(values.split(' ')[names.split(' ').indexOf('OutRequests')])
    }, 0)
  }

  /** For a power loss, the signal silences the agent at an exact time, and the filter then silences its kernel. */
  async crash(node, how) {
    this.#agents[node].child.kill(how === 'killed' ? 'SIGKILL' : 'SIGSTOP')
    if (how === 'silent') await this.#drop(node, 'output', '')
  }

  freeze(node, forMs) {
    const { child } = this.#agents[node]
    child.kill('SIGSTOP')
    const endMs = Date.now() + forMs
    setTimeout(() => {
      this.freezeErrorMs = Math.max(this.freezeErrorMs, Date.now() - endMs)
      child.kill('SIGCONT')
    }, forMs)
  }

  blockLoop(node, forMs) {
    return this.#agents[node].blockLoop(forMs)
  }

  /** The link joins node 0 and a node that it monitors. That node differs from the simulation's. */
  async cut(from) {
    const subject = (await this.#agents[0].subjects()).find((node) => node !== FAILING_NODE)
    const [source, target] = from === 0 ? [0, subject] : [subject, 0]
    await this.#drop(target, 'input', `ip saddr ${this.#network.address(source)}`)
  }

  lose(_from, _to, share) {
    const match = `numgen random mod 100 < ${Math.round(100 * share)}`
    return Promise.all(NODES.map((node) => this.#drop(node, 'input', match)))
  }

  async close() {
    await Promise.all(this.#agents.map(({ child }) => terminate(child)))
    await Promise.all([...this.#filtered].map((node) => this.#nft(node, 'delete table inet faults')))
  }

  /** Unlike the filters of `HostNetwork`, these add up, and do not block this process. */
  #drop(node, hook, match) {
    this.#filtered.add(node)
    const chain = `chain ${hook} { type filter hook ${hook} priority 0; ${match} drop; }`
    return this.#nft(node, `table inet faults { ${chain}; }`)
  }

  #nft(node, script) {
    const [command, ...args] = this.#network.command(node, ['nft', script])
    return promisify(execFile)(command, args)
  }
}
