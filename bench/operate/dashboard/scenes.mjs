// Simulated clusters for the dashboard. `trouble` injects a scene's failures after the page has loaded.
import { SimulatedNode } from './simulated-node.mjs'

const FORM_MS_MAX = 60_000
const SEED = 7

export const SCENES = { 5: five, 50: fifty, 1000: thousand }

/** One of five has crashed. */
async function five() {
  const scene = new SimulatedNode(SEED, Date.now() - 3_600_000)
  const { sim } = scene
  const names = ['oslo', 'bergen', 'tromso', 'molde', 'narvik']
  const nodes = names.map((nodeId) => sim.start({ nodeId, roles: ['orders'] }))
  sim.runUntil(() => sim.agree(5), FORM_MS_MAX, 'five up')
  await scene.pass(60_000)
  scene.look(nodes[1])
  const trouble = async () => {
    sim.crash(nodes[3])
    await scene.pass(12_000)
  }
  return { scene, trouble }
}

/**
 * Two crashed members, one stalled, one joining, one leaving, one downed, one restarted, and one broken link.
 */
async function fifty() {
  const scene = new SimulatedNode(SEED, Date.now() - 3_600_000)
  const { sim } = scene
  const roles = ['web', 'orders', 'billing', 'search', 'mail']
  const names = Array.from({ length: 50 }, (_, i) => ({
    nodeId: `${roles[i % 5]}-${1 + Math.floor(i / 5)}`,
    roles: [roles[i % 5]],
  }))
  const nodes = names.map((name) => sim.start(name))
  sim.runUntil(() => sim.agree(50), FORM_MS_MAX, 'fifty up')
  scene.look(nodes[1])
  for (const node of [nodes[21], nodes[33]]) {
    sim.crash(node)
    await scene.pass(5000)
    sim.command(nodes[0], { type: 'down', uid: node.uid })
    await scene.pass(5000)
  }
  sim.start({ ...names[33], port: 7033 })
  await scene.pass(30_000)
  const trouble = async () => {
    sim.command(nodes[0], { type: 'leave', uid: nodes[40].uid })
    const { uid } = nodes[5].transport.peers().find((peer) => peer.watched)
    const neighbour = nodes.find((node) => node.uid === uid)
    sim.cut(nodes[5], neighbour)
    sim.blockLoop(nodes[28])
    for (const node of [nodes[12], nodes[13]]) sim.crash(node)
    await scene.pass(6000)
    sim.start({ nodeId: 'search-11', roles: ['search'] })
    await scene.pass(8000)
  }
  return { scene, trouble }
}

/** A rack of twenty has crashed, three members are stalled and one is leaving. */
async function thousand() {
  const scene = new SimulatedNode(SEED, Date.now() - 3_600_000)
  const { sim } = scene
  const nodes = sim.startFormed(1000)
  await scene.pass(5000)
  scene.look(nodes[1])
  const trouble = async () => {
    for (const node of nodes.slice(300, 320)) sim.crash(node)
    for (const node of [nodes[77], nodes[512], nodes[640]]) sim.blockLoop(node)
    sim.command(nodes[0], { type: 'leave', uid: nodes[850].uid })
    await scene.pass(13_000)
  }
  return { scene, trouble }
}
