/** Draws operations, and carries them out as the manual describes. A run can end with several releases in service. */
import { SHUTDOWN_LIMITS } from '../../src/messaging/shutdown/limits.js'
import { checkIndexAfterLeave } from './check-copies.js'
import type { Fleet, Machine } from './fleet.js'
import type { Call } from './history.js'
import type { Operation } from './plan.js'
import type { Release } from './process.js'
import { ONE_WAY_TOPICS } from './services.js'
import { moveSessions } from './sessions.js'
import { beginStandingWork, holdUntilAborted } from './standing-work.js'
import type { Workload } from './workload.js'
import { type Choices, PROMPT_MS, RECOVERY_MS, type World } from './world.js'

/** Rebalancing across releases resumes after five minutes. */
const LONG_PAUSE_MS = 320_000
/** The longest gap of each class, from none to minutes. */
const GAPS_MS = [0, 0, 100, 1000, 5000, 25_000, 180_000]
const BUSY_GAP_MS = 5000
/** A join or a leave takes a few epochs of the membership. Its deadlines, which begin at 5 s, are for faults. */
const STEP_MS = 4500
const MACHINES_MIN = 2
const MACHINES_MAX = 6

export class Deployer {
  #stable: Release
  #latest: Release
  #mayPauseLong: boolean
  /** The class of the gaps between the steps of the current operation. */
  #gapMaxMs = 0

  constructor(
    private readonly world: World,
    private readonly fleet: Fleet,
    private readonly workload: Workload,
    private readonly choices: Choices,
  ) {
    this.#stable = this.#latest = fleet.machines[0]!.release
    this.#mayPauseLong = choices.chance(0.3)
  }

  /** Runs `count` operations, of those `among` that the plan has. */
  async run(among: readonly Operation[], count: number): Promise<void> {
    const { world, choices } = this
    const kinds = among.filter((kind) => world.has(kind))
    for (let left = kinds.length === 0 ? 0 : count; left > 0; left--) {
      await this.#gap(choices.oneOf(GAPS_MS))
      this.#gapMaxMs = choices.oneOf(GAPS_MS.slice(0, -1))
      await this.#operate(choices.oneOf(kinds))
      if (this.#mayPauseLong && this.fleet.machines.some(({ release }) => release !== this.#latest)) {
        this.#mayPauseLong = false
        await world.test.sleep(LONG_PAUSE_MS)
      }
    }
  }

  /** Restarts the members that run the previous release of skein, with the current one. */
  async completeUpgrade(): Promise<void> {
    this.world.previous = undefined
    await this.#restart(this.fleet.all.filter(({ process }) => process.isOld))
  }

  async #gap(maxMs = this.#gapMaxMs): Promise<void> {
    if (this.world.isBusy) maxMs = Math.min(maxMs, BUSY_GAP_MS)
    if (maxMs > 0) await this.world.test.sleep(this.choices.between(1, maxMs))
  }

  async #operate(kind: Operation): Promise<void> {
    const { world, choices } = this
    const machines = [...this.fleet.machines]
    const one = choices.oneOf(machines)
    const some = machines.filter((machine) => machine === one || choices.chance(0.3))
    const inAnyOrder = choices.chance(0.5) ? machines : machines.toReversed()
    world.history.note(`the operation is: ${kind}`)
    switch (kind) {
      case 'joins':
        return this.#add(Math.min(some.length, MACHINES_MAX - machines.length), one.release)
      case 'leaves':
        return this.#retire(some.slice(0, machines.length - Math.min(MACHINES_MIN, world.plan.nodes)))
      case 'replacements':
        return this.#replace(choices.chance(0.7) ? inAnyOrder : some, choices.chance(0.5))
      case 'restarts':
        return this.#restart(choices.chance(0.5) ? [...inAnyOrder, ...this.fleet.gateways] : [one])
      case 'canaries':
        if (world.plan.isGraceful && choices.chance(0.6)) return this.#tryCanary()
        if (machines.length > world.plan.nodes) return this.#restart(machines.slice(-1), this.#nextRelease())
        return this.#add(1, this.#nextRelease())
      case 'pausedRollouts':
        return this.#restart(some, this.#nextRelease())
      case 'rollouts':
        this.#stable = this.#latest
        return this.#restart(inAnyOrder, this.#nextRelease())
      case 'rollbacks':
        if (this.#latest === this.#stable) await this.#restart([one], this.#nextRelease())
        // Older code refuses newer states, so their rollback is a release with a still higher version.
        return this.#restart(
          this.fleet.machines.filter(({ release }) => release !== this.#stable),
          world.has('versions') ? this.#nextRelease() : this.#stable,
        )
    }
  }

  /** A canary serves calls, and then gives way to another one. Its shards move while older members stay. */
  async #tryCanary(): Promise<void> {
    const { world, fleet, choices } = this
    const canary = choices.oneOf(fleet.machines)
    await this.#restart([canary], this.#nextRelease())
    // Shards reach the canary when another member restarts.
    await this.#restart([choices.oneOf(fleet.machines.filter((machine) => machine !== canary))])
    this.workload.sweep()
    await world.test.sleep(choices.between(1, PROMPT_MS))
    await this.#replace([canary], false)
    this.workload.sweep()
  }

  #nextRelease(): Release {
    const { appVersion, stateVersion } = this.#latest
    this.#latest = {
      appVersion: appVersion + 1,
      stateVersion: this.world.has('versions') ? stateVersion + 1 : 0,
    }
    return this.#latest
  }

  /** Starts the machines together. */
  async #add(count: number, release: Release): Promise<void> {
    if (count <= 0) return
    const finish = await beginStandingWork(this.world, this.fleet, this.choices)
    await this.#step('a join', () =>
      Promise.all(Array.from({ length: count }, () => this.fleet.add(release))),
    )
    await finish()
  }

  /** Stops the machines together, and for good. */
  async #retire(machines: readonly Machine[]): Promise<void> {
    const { world, fleet } = this
    if (machines.length === 0) return
    await this.#keepVersion(machines)
    await moveSessions(world, fleet.machines, machines)
    await this.#drain(machines)
    const finish = await beginStandingWork(world, fleet, this.choices)
    await this.#step('a leave', () => Promise.all(machines.map((machine) => this.#stop(machine))))
    for (const machine of machines) fleet.retire(machine)
    checkIndexAfterLeave(world, fleet)
    await finish()
  }

  /** Each machine gives way to one with a new name and an empty disk. */
  async #replace(machines: readonly Machine[], isUpgrade: boolean): Promise<void> {
    const release = isUpgrade ? this.#nextRelease() : undefined
    for (const machine of machines) {
      await this.#add(1, release ?? machine.release)
      await this.#gap()
      await this.#retire([machine])
      await this.#gap()
    }
  }

  async #restart(machines: readonly Machine[], release?: Release): Promise<void> {
    const { world, fleet, choices } = this
    for (const machine of machines) {
      if (world.plan.isGraceful) await this.#keepVersion([machine])
      // Without its only machine, the service is down.
      const outage = fleet.machines.length === 1 ? 'fault' : 'missingVersion'
      const endOutage = this.#takesVersion([machine]) ? world.history.begin(outage) : undefined
      let started: Promise<void> | undefined
      await new Promise<void>((onStopped, onFailed) => {
        started = fleet.control(machine, async () => {
          await this.#drain([machine])
          const finish = await beginStandingWork(world, fleet, choices)
          const isKilled = world.has('crashes') && choices.chance(0.2)
          await this.#step('a leave', () =>
            isKilled ? this.#killDuringHandover(machine) : this.#stop(machine),
          )
          await finish()
          machine.release = release ?? machine.release
          await this.#gap()
          onStopped()
        })
        started.catch(onFailed)
      })
      await this.#step('a join', () => started!)
      endOutage?.(outage === 'fault' ? RECOVERY_MS : PROMPT_MS)
      await this.#gap()
    }
  }

  /** True if no other machine can load the states that these may have written. Only a member that is up gets units. */
  #takesVersion(machines: readonly Machine[]): boolean {
    const others = this.fleet.machines.filter((machine) => !machines.includes(machine))
    const { stateVersion } = newestRelease(machines)
    const isUp = ({ node }: Machine) =>
      machines[0]!.node.members.some(({ uid, status }) => uid === node.self.uid && status === 'up')
    const lacksVersion = (other: Machine) =>
      stateVersion > 0 && (other.release.stateVersion < stateVersion || !isUp(other))
    return others.every(lacksVersion)
  }

  async #keepVersion(leavers: readonly Machine[]): Promise<void> {
    if (!this.#takesVersion(leavers)) return
    await this.#add(1, newestRelease(leavers))
    await this.#gap()
  }

  /** A call that names a process cannot outlive it. An export can take longer than the step `beforeExit`. */
  async #drain(machines: readonly Machine[]): Promise<void> {
    const { world } = this
    if (!world.plan.isGraceful) return
    for (const { process } of machines) process.isDraining = true
    if (world.has('locks')) await Promise.all(machines.map(({ process }) => holdUntilAborted(world, process)))
    const needs = ({ target, from, kind }: Call) =>
      machines.some(({ process }) => target === process || (from === process && kind === 'export'))
    await world.until(() => ![...world.history.pending].some(needs), 3 * PROMPT_MS)
  }

  async #stop({ process, node }: Machine): Promise<void> {
    const { test, history } = this.world
    while (process.paused !== undefined) await process.paused
    history.note(`${process.name} shuts down`)
    process.isServing = false
    process.stopMs = test.nowMs
    const result = await node.shutdown()
    history.trace(`${process.name} has shut down`)
    // One-way messages keep arriving until the node closes, so their handlers can be in progress then.
    const isClean =
      result.reason === 'left' && (result.cutOff ?? []).every((topic) => ONE_WAY_TOPICS.includes(topic))
    // A shutdown has its own deadline, of which the handover gets half. The others may then treat it as a crash.
    const isLate = test.nowMs - process.stopMs >= SHUTDOWN_LIMITS.timeoutMs / 2
    if (!isClean && isLate && history.had(['busy'], process.stopMs, test.nowMs))
      history.begin('fault')(RECOVERY_MS)
    if (!isClean && !history.had(['fault', 'slow'], process.stopMs, test.nowMs))
      history.violate('a node leaves cleanly without a fault', `${process.name}: ${JSON.stringify(result)}`)
  }

  async #killDuringHandover(machine: Machine): Promise<void> {
    const { test, history, plan } = this.world
    const end = history.begin('fault')
    void this.#stop(machine)
    await test.sleep(this.choices.between(1, 40 * plan.latencyMs))
    this.fleet.crash(machine, this.choices.chance(0.5))
    end(RECOVERY_MS + this.#gapMaxMs)
  }

  async #step(name: string, step: () => Promise<unknown>): Promise<void> {
    const { history, test } = this.world
    const [end, startMs] = [history.begin('deployment'), test.nowMs]
    await this.workload.around(step)
    end(PROMPT_MS)
    const tookMs = test.nowMs - startMs
    if (tookMs > STEP_MS && !history.had(['fault', 'slow', 'busy'], startMs, test.nowMs))
      history.violate('no operation waits without a fault', `${name} at ${startMs} ms took ${tookMs} ms`)
  }
}

function newestRelease(machines: readonly Machine[]): Release {
  return machines.map(({ release }) => release).reduce((a, b) => (b.stateVersion > a.stateVersion ? b : a))
}
