/**
 * The entry point of a load test's node process. Each node has its own listener, identity and state, and
 * communicates with the others only through sockets. The process executes the commands of `host-protocol.ts`.
 */

import diagnostics from 'node:diagnostics_channel'
import type { DiagnosticsMessage } from '../../cluster/events/events.js'
import { EVENT_CHANNEL } from '../../cluster/events/hub.js'
import { forwardWarnings, serveCommands } from '../live/serve-commands.js'
import { watchClockReads } from './dilation/clock-reads.js'
import type { CpuAccounts } from './dilation/cpu-accounts.js'
import { trackHandlerCpu } from './dilation/handler-cpu.js'
import { trackNodeCpu } from './dilation/node-cpu.js'
import { watchOutsideUse } from './dilation/outside-use.js'
import { CostMeter } from './host-costs.js'
import { HostNodes } from './host-nodes.js'
import type { HostAnswer, HostCommand, ProcessConfig } from './host-protocol.js'
import { Traffic } from './host-traffic.js'
import { HostWork } from './host-work.js'
import { Observer, SAMPLE_INTERVAL_MS } from './observer.js'
import { describeSetup, importSkein } from './setup/node-options.js'
import { needsServices } from './setup/node-setup.js'
import { loadUserModules } from './setup/program.js'
import { Journal, noteEvent } from './work/journal.js'
import { setTestClock, testClockMs } from './work/test-clock.js'

/** A process with fewer nodes samples less often, so that sampling does not dominate its cost. */
const MANY_NODES = 10
const RARE_SAMPLE_INTERVAL_MS = 1000
/** How long a process blocks after its last journal request while it waits to be killed or stopped. */
const AWAIT_SIGNAL_MS = 30_000

const observer = new Observer()
const journal = new Journal()
const traffic = new Traffic()
/** Initialised by `prepare`. */
let work: HostWork
let nodes: HostNodes
let meter: CostMeter
let accounts: CpuAccounts | undefined
let isEvaluationQueued = false
let sampling: NodeJS.Timeout | undefined

forwardWarnings()
serveCommands<HostCommand, HostAnswer>(answer, (command) => {
  // Block after the last journal reply, so that nothing happens unrecorded before the signal arrives.
  if (command.cmd === 'notes' && command.isLast)
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, AWAIT_SIGNAL_MS)
})

async function answer(command: HostCommand): Promise<HostAnswer> {
  accounts?.startTask(accounts.overhead)
  switch (command.cmd) {
    case 'describe': {
      const { terms } = command
      return { facts: await describeSetup(terms, await loadUserModules(terms.setup, terms.nodes)) }
    }
    case 'prepare': {
      const digest = await prepare(command.terms, command.stalledAfterMs)
      return { prepared: { digest, ...work.prepare(command.nodes) } }
    }
    case 'start':
      startSampling(command.nodes.length >= MANY_NODES)
      return { started: await nodes.start(command.nodes) }
    case 'replace':
      return { started: await nodes.replace(command.uid, command.end) }
    case 'collect':
      return { collected: { observed: observer.observed(testClockMs()), costs: meter.costs() } }
    case 'pulse':
      return { pulse: { ...observer.share(), ...meter.pulse() } }
    case 'roster':
      return { roster: nodes.roster(), viewChangedMs: observer.lastChangeMs }
    case 'timeouts':
      return { timeouts: nodes.timeouts() }
    case 'notes':
      setTestClock(command.offsetMs)
      // Throws if the workload has already failed, without waiting otherwise.
      await Promise.race([work.failed, undefined])
      return { notes: journal.take() }
    default:
      await runWithoutResult(command)
      return {}
  }
}

async function prepare(terms: ProcessConfig, stalledAfterMs: number): Promise<string> {
  const { findings } = journal
  if (terms.dilation !== undefined) watchOutsideUse((what) => findings.usedOutside(what))
  if ((terms.dilation ?? 1) > 1) watchClockReads((isByProgram) => accounts?.clockRead(isByProgram))
  const modules = await loadUserModules(terms.setup, terms.nodes)
  // Import now, so that loading is not measured as part of formation.
  if (needsServices(terms.setup)) await importSkein()
  if (terms.dilation !== undefined) {
    accounts = trackNodeCpu(stalledAfterMs, (stall) => findings.stalled(stall))
    trackHandlerCpu(accounts, findings)
  }
  work = new HostWork(terms, modules, journal, accounts)
  nodes = new HostNodes(work)
  meter = new CostMeter(nodes.members, accounts)
  diagnostics.subscribe(EVENT_CHANNEL, (message) => {
    // Ignore other clusters that the program may have started.
    if ((message as DiagnosticsMessage).cluster === terms.cluster) onNodeEvent(message as DiagnosticsMessage)
  })
  return modules.digest
}

function onNodeEvent(message: DiagnosticsMessage): void {
  const { nodeId, event } = message
  let { uid } = message
  if (event.type === 'listening') nodes.listens(nodeId, uid)
  else if (event.type === 'closed' || event.type === 'rejoining') {
    const end = nodes.ends(nodeId)
    if (end === undefined) return
    uid = end.uid
    journal.happened({ type: 'ended', atMs: testClockMs(), nodeId, reason: event.reason, ...end })
  } else noteEvent(journal, message)
  // For speed, read the clock only for events that need a timestamp. Formation emits a million others.
  const nowMs = event.type === 'unreachable' ? testClockMs() : 0
  if (!observer.note(uid, event, nowMs) || isEvaluationQueued) return
  isEvaluationQueued = true
  // Evaluate after the batch, so that simultaneous changes count as one view.
  queueMicrotask(() => {
    isEvaluationQueued = false
    observer.settle(testClockMs())
  })
}

function startSampling(hasMany: boolean): void {
  clearInterval(sampling)
  sampling = setInterval(
    () => {
      observer.sample(testClockMs())
      meter.sample()
    },
    hasMany ? SAMPLE_INTERVAL_MS : RARE_SAMPLE_INTERVAL_MS,
  )
  meter.watchLoop(hasMany)
}

async function runWithoutResult(command: HostCommand): Promise<void> {
  switch (command.cmd) {
    case 'begin':
      setTestClock(command.offsetMs)
      observer.begin(testClockMs())
      return meter.begin()
    case 'expect':
      return observer.expect(command.expectation)
    case 'excuse':
      return observer.excuse(command.uids)
    case 'agree':
      return Promise.race([observer.agreed(), work.failed])
    case 'leave':
      return nodes.leave(command.uids)
    case 'traffic':
      return traffic.start(nodes.members, command.perNodeSecond, command.partners)
    case 'call':
      return work.call(command.share)
    default:
  }
}
