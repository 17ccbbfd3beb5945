/**
 * The entry point of a load test's node process. Each node has its own listener, identity and state, and
 * communicates with the others only through sockets. The process executes the commands of `host-protocol.ts`.
 */
import diagnostics from 'node:diagnostics_channel'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Uid } from '../../base/address.js'
import { Deferred } from '../../base/time/deferred.js'
import type { DiagnosticsMessage } from '../../cluster/events/events.js'
import { EVENT_CHANNEL } from '../../cluster/events/hub.js'
import type { Membership } from '../../cluster/membership.js'
import { forwardWarnings, serveCommands } from '../live/serve-commands.js'
import { watchClockReads } from './dilation/clock-reads.js'
import type { CpuAccounts } from './dilation/cpu-accounts.js'
import { trackHandlerCpu } from './dilation/handler-cpu.js'
import { trackNodeCpu } from './dilation/node-cpu.js'
import { watchOutsideUse } from './dilation/outside-use.js'
import { CostMeter } from './host-costs.js'
import type {
  HostAnswer,
  HostCommand,
  NodePlace,
  ProcessConfig,
  Roster,
  Started,
  Timeouts,
} from './host-protocol.js'
import { Traffic } from './host-traffic.js'
import { HostWork, type Joined } from './host-work.js'
import { Observer, SAMPLE_INTERVAL_MS } from './observer.js'
import { describeSetup, importSkein } from './setup/node-options.js'
import { needsServices } from './setup/node-setup.js'
import { loadUserModules } from './setup/program.js'
import { Journal, noteEvent } from './work/journal.js'
import { setTestClock, testClockMs } from './work/test-clock.js'

/** Generous, because a replacement cannot start until the old node has left. */
const LEAVE_TIMEOUT_MS = 120_000
/** Delay between failed restarts. */
const RETRY_MS = 1000

/** A node id and address that successive incarnations share. */
interface NodeSlot {
  readonly place: NodePlace
  /** The last incarnation that started listening. */
  uid: Uid | undefined
  isListening: boolean
  /** True once the test has asked the node to stop. */
  isEnding: boolean
  /** True once the node has been asked to leave without a replacement. `roster` then omits it. */
  isGivenUp: boolean
  listens: Deferred<Uid>
  joined: Deferred<Joined>
}

/**
 * Starts, stops and replaces the nodes of one process. Like a supervisor, it restarts a node that exits
 * unasked.
 */
class HostNodes {
  /** The nodes that have finished joining. */
  readonly members = new Set<Membership>()
  private readonly slots = new Map<string, NodeSlot>()
  /** Includes old incarnations, because the coordinator may not know of a restart yet. */
  private readonly slotsByUid = new Map<Uid, NodeSlot>()

  constructor(private readonly work: HostWork) {}

  /** Records that a new incarnation of the node has started listening. */
  listens(nodeId: string, uid: Uid): void {
    const slot = this.slots.get(nodeId)!
    slot.uid = uid
    slot.isListening = true
    this.slotsByUid.set(uid, slot)
    slot.listens.resolve(uid)
  }

  /**
   * Records that a node ended. Returns its incarnation and whether that was unasked, or undefined if it never
   * listened.
   */
  ends(nodeId: string): { readonly uid: Uid; readonly isUnasked: boolean } | undefined {
    const slot = this.slots.get(nodeId)!
    if (!slot.isListening) return undefined
    slot.isListening = false
    return { uid: slot.uid!, isUnasked: !slot.isEnding }
  }

  roster(): Roster {
    const slots = [...this.slots.values()].filter(({ isGivenUp }) => !isGivenUp)
    return {
      uids: slots.flatMap(({ uid }) => uid ?? []),
      isWhole: slots.every(({ isListening }) => isListening),
    }
  }

  timeouts(): Timeouts {
    const members = [...this.members]
    return {
      detectionMs: Math.max(0, ...members.map((member) => member.detection().links.tdMaxMs)),
      // All members have the lease time of their coordinator.
      leaseMs: members[0]?.explain().authority?.leaseMs ?? 0,
    }
  }

  /** Resolves when all nodes are listening. Rejects if one fails to start. */
  async start(places: readonly NodePlace[]): Promise<Started> {
    const uids = places.map((place) => {
      const flags = { isListening: false, isEnding: false, isGivenUp: false }
      const slot: NodeSlot = {
        place,
        uid: undefined,
        ...flags,
        listens: new Deferred(),
        joined: new Deferred(),
      }
      this.slots.set(place.nodeId, slot)
      this.supervise(slot).catch((error) => this.work.fail(place.nodeId, 'nodeStart', error))
      return slot.listens.promise
    })
    const startedMs = testClockMs()
    return { uids: await Promise.race([Promise.all(uids), this.work.failed]), startedMs }
  }

  /** Starts graceful leaves. A node that fails to leave shows up as a failure to converge. */
  leave(uids: readonly Uid[]): void {
    for (const uid of uids) {
      const slot = this.slotOf(uid)
      slot.isGivenUp = true
      this.end(slot, (cluster) => cluster.leave()).catch(() => {})
    }
  }

  async replace(uid: Uid, end: 'leave' | 'close'): Promise<Started> {
    const slot = this.slotOf(uid)
    if (end === 'leave') await this.end(slot, (cluster) => cluster.leave({ timeoutMs: LEAVE_TIMEOUT_MS }))
    else await this.end(slot, (cluster) => cluster.close(), false)
    return this.start([slot.place])
  }

  private async end(
    slot: NodeSlot,
    how: (cluster: Membership) => Promise<unknown>,
    drains = true,
  ): Promise<void> {
    slot.isEnding = true
    const { cluster, drained } = await slot.joined.promise
    if (drains) await drained()
    await how(cluster)
    await cluster.closed
  }

  private slotOf(uid: Uid): NodeSlot {
    const slot = this.slotsByUid.get(uid)
    if (slot === undefined) throw new Error(`node ${uid} never ran in this process`)
    return slot
  }

  /** Keeps a node running until the test stops it. Rejects if the first join fails. */
  private async supervise(slot: NodeSlot): Promise<void> {
    let node = await this.work.join(slot.place)
    for (;;) {
      slot.joined.resolve(node)
      this.members.add(node.cluster)
      await node.cluster.closed
      this.members.delete(node.cluster)
      if (slot.isEnding) return
      slot.joined = new Deferred()
      node = await this.joinAgain(slot.place)
    }
  }

  /** Retries indefinitely. The coordinator's timeout ends the test. */
  private async joinAgain(place: NodePlace): Promise<Joined> {
    for (;;) {
      try {
        return await this.work.join(place)
      } catch (error) {
        this.work.journal.failure('restartFailed', error)
        await sleep(RETRY_MS)
      }
    }
  }
}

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
