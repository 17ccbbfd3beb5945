/** Services without a cluster, under random deployments and faults. See ../README.md. */
import { expect, test } from 'vitest'
import { pick, randomInteger } from '../../../src/base/time/random.js'
import { isSkeinError } from '../../../src/node/index.js'
import { addressOf, World } from '../../messaging/instances/world.js'
import { TEST_SEED } from '../../support/seed.js'
import type { Call } from './calls.js'
import { type Shape, Site } from './site.js'

const SEED_COUNT = Number(process.env['SKEIN_TRANSPORT_SEEDS'] ?? 18)
const SEEDS = Array.from({ length: SEED_COUNT }, (_, index) => (TEST_SEED - 1) * SEED_COUNT + index + 1)
const FAULTS = ['crash', 'cut', 'reset', 'block', 'pause', 'lookup', 'proxy'] as const
const STEPS = 8
/** Longer than every timeout and backoff of the site. */
const RECOVERY_MS = 65_000

class Operator {
  readonly cutOff: string[] = []
  #named = 3

  constructor(
    private readonly world: World,
    private readonly site: Site,
  ) {}

  /** Replaces an instance, at its address or another. The platform learns of that before or after the stop. */
  async replace(name: string, isGraceful: boolean): Promise<void> {
    const { world, site } = this
    const { directory } = site
    const next = world.random() < 0.5 ? name : `i${this.#named++}`
    const publish = () => {
      directory.hosts = directory.hosts.map((host) => (host === name ? next : host))
    }
    if (world.random() < 0.5) publish()
    await world.run(randomInteger(world.random, 0, 1000))
    const instance = site.instances.get(name)!
    if (isGraceful) this.cutOff.push(...((await world.settle(instance.shutdown())).cutOff ?? []))
    // The handlers of a crashed instance still run here, but nothing leaves it.
    else world.network.crash(addressOf(name))
    await world.run(randomInteger(world.random, 0, 1000))
    await site.addInstance(next)
    publish()
  }

  async inject(fault: (typeof FAULTS)[number], name: string): Promise<void> {
    const { network, random } = this.world
    const { directory } = this.site
    const address = addressOf(name)
    if (fault === 'crash') return this.replace(name, false)
    if (fault === 'reset') return network.reset(address, 'any')
    if (fault === 'proxy') return this.#loseRoute()
    if (fault === 'cut') network.cut(address, 'any', { oneWay: random() < 0.3 })
    else if (fault === 'block') network.blockLoop(address)
    else if (fault === 'pause') network.pause(address)
    else directory.fault = pick(random, [async () => [], () => new Promise<never>(() => {})])
    await this.world.run(randomInteger(random, 100, 12_000))
    if (fault === 'block') network.unblockLoop(address)
    if (fault === 'pause') network.resume(address)
    // Some instances shut down while the fault lasts.
    if ((fault === 'cut' || fault === 'lookup') && random() < 0.3) await this.replace(name, true)
    network.heal(address, 'any')
    directory.fault = undefined
  }

  /** The ledger's proxy outlives its route, from the moment at which a new caller's first request runs. */
  async #loseRoute(): Promise<void> {
    const { world, site } = this
    site.onPayment = () => site.ledgerProxy.loseRoute(world.random() < 0.7)
    void site.pay()
    await world.run(randomInteger(world.random, 1000, 25_000))
    site.onPayment = undefined
    site.ledgerProxy.hasRoute = true
  }
}

function drawShape({ random }: World): Shape {
  return {
    route: pick(random, ['directory', 'directory', 'balancer', 'balancer', 'published', 'spread'] as const),
    waitForReady: random() < 0.5,
    callersListen: random() < 0.6,
    hasNeighbours: random() < 0.5,
    hasUnequalTimeouts: random() < 0.5,
  }
}

test.each(SEEDS)('services without a cluster keep their guarantees with seed %i', async (seed) => {
  const world = new World(seed)
  const site = new Site(world, drawShape(world))
  const operator = new Operator(world, site)
  const { directory, calls, shape } = site
  // Every third seed has only deployments.
  const faults = seed % 3 === 0 ? [] : FAULTS.filter(() => world.random() < 0.6)
  await site.start()
  for (let step = 0; step < STEPS; step++) {
    const name = pick(world.random, directory.hosts)
    if (faults.length === 0 || world.random() < 0.4) await operator.replace(name, true)
    else await operator.inject(pick(world.random, faults), name)
  }
  await world.run(faults.length === 0 ? 16_000 : RECOVERY_MS)
  const recoveredAtMs = world.time.nowMs()
  await world.run(3000)
  site.stop()
  await world.run(RECOVERY_MS)

  const about = (rule: string) => `${rule} (${JSON.stringify(shape)}, faults: ${faults})`
  const hasFailed = ({ outcome, error }: Call) =>
    outcome !== 'success' && !isSkeinError(error, 'ERR_SKEIN_ABORTED')
  expect(calls.all.at(-1)!.atMs, 'the traffic lasts').toBeGreaterThan(recoveredAtMs)
  calls.checkSafety()
  if (faults.length === 0) expect(site.openFeeds, about('no feed outlasts its caller')).toBe(0)
  const lost = calls.all.filter((call) => call.kind === 'send' && !hasFailed(call) && call.ranIn.length === 0)
  if (!faults.includes('crash'))
    expect(lost.length, about('lost messages are reported')).toBeLessThanOrEqual(site.deadLetters)
  // The manual excludes a balancer whose instances cannot be dialled directly.
  if (shape.route === 'spread') return
  calls.require(
    about('no call fails after the recovery'),
    (call) => call.atMs >= recoveredAtMs && hasFailed(call),
  )
  // A router takes a published address for one instance, so its calls can fail while that one stops.
  if (shape.route === 'published') return
  const running = directory.hosts.map((name) => site.instances.get(name)!.uid).sort()
  for (const router of site.routers)
    expect(
      router
        .members()
        .map(({ uid }) => uid)
        .sort(),
      about('routers recover'),
    ).toEqual(running)
  if (faults.length > 0) return
  // A neighbour calls one instance directly, so it has no other to try.
  calls.require(about('a deployment fails no call'), (call) => call.kind !== 'greeting' && hasFailed(call))
  expect([lost, operator.cutOff, site.deadLetters]).toEqual([[], [], 0])
})
