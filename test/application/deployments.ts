/** Deploys releases at random, as the manual describes. A run can end with several releases in service. */
import { RECOVERY_MS } from './faults.js'
import type { Fleet, Machine } from './fleet.js'
import { DEPLOYMENTS } from './plan.js'
import type { Release } from './process.js'
import type { Choices, World } from './world.js'

/** Rebalancing across releases resumes after five minutes. */
const LONG_PAUSE_MS = 320_000
/** How long the others may take to learn of a new node's handlers and subscriptions. */
const SETTLE_MS = 5000

export class Deployer {
  #stable: Release
  #latest: Release
  #endMixedVersions: ((recoveryMs: number) => void) | undefined

  constructor(
    private readonly world: World,
    private readonly fleet: Fleet,
    private readonly choices: Choices,
  ) {
    this.#stable = this.#latest = fleet.machines[0]!.release
  }

  async run(): Promise<void> {
    const { world, choices } = this
    const kinds = DEPLOYMENTS.filter((kind) => world.has(kind))
    let mayPauseLong = choices.chance(0.3)
    for (let left = kinds.length === 0 ? 0 : choices.between(2, 4); left > 0; left--) {
      await world.test.sleep(choices.between(1, 25_000))
      await this.#deploy(choices.oneOf(kinds))
      if (this.fleet.machines.every(({ release }) => release === this.#latest)) {
        this.#endMixedVersions?.(SETTLE_MS)
        this.#endMixedVersions = undefined
      } else if (mayPauseLong) {
        mayPauseLong = false
        await world.test.sleep(LONG_PAUSE_MS)
      }
    }
  }

  async #deploy(kind: (typeof DEPLOYMENTS)[number]): Promise<void> {
    const { world, fleet, choices } = this
    const { machines } = fleet
    const one = choices.oneOf(machines)
    switch (kind) {
      case 'restarts':
        return this.#replace([one], one.release)
      case 'canaries':
        if (machines.length > world.plan.nodes) return this.#replace(machines.slice(-1), this.#nextRelease())
        return this.#asDeployment(() => fleet.add(this.#nextRelease()))
      case 'pausedRollouts':
        return this.#replace(
          machines.filter((machine) => machine === one || choices.chance(0.3)),
          this.#nextRelease(),
        )
      case 'rollouts':
        this.#stable = this.#latest
        return this.#replace(machines, this.#nextRelease())
      case 'rollbacks':
        if (this.#latest === this.#stable) await this.#replace([one], this.#nextRelease())
        // Older code refuses newer states, so their rollback is a release with a still higher version.
        return this.#replace(
          machines.filter(({ release }) => release !== this.#stable),
          world.has('versions') ? this.#nextRelease() : this.#stable,
        )
    }
  }

  #nextRelease(): Release {
    const { appVersion, stateVersion } = this.#latest
    const hasVersions = this.world.has('versions')
    if (hasVersions) this.#endMixedVersions ??= this.world.history.begin('mixedVersions')
    this.#latest = { appVersion: appVersion + 1, stateVersion: hasVersions ? stateVersion + 1 : 0 }
    return this.#latest
  }

  async #replace(machines: readonly Machine[], release: Release): Promise<void> {
    const { test, history } = this.world
    for (const machine of machines) {
      const stop = async () => {
        history.note(`${machine.process.name} shuts down`)
        machine.process.isServing = false
        const stopped = machine.node.shutdown()
        if (this.world.has('crashes') && this.choices.chance(0.2)) await this.#killDuringHandover(machine)
        else await stopped
        machine.release = release
      }
      await this.#asDeployment(() => this.fleet.control(machine, stop))
      await test.sleep(this.choices.between(1, 5000))
    }
  }

  async #killDuringHandover(machine: Machine): Promise<void> {
    const { test, history, plan } = this.world
    await test.sleep(this.choices.between(1, 40 * plan.latencyMs))
    history.begin('fault')(RECOVERY_MS)
    this.fleet.crash(machine)
  }

  async #asDeployment(step: () => Promise<void>): Promise<void> {
    const end = this.world.history.begin('deployment')
    await step()
    end(SETTLE_MS)
  }
}
