// Starts one real agent, whose name is its number. `wrap` moves a command to the agent's host, and `onChange`
// receives `{atMs, subject, isFailed}` for each change of the agent's view.
import { closeSync, fstatSync, mkdtempSync, openSync, readSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { uidIndexOf } from '../../../../dist/membership/collections/uid-index.js'
import { MACHINE_DEFAULTS } from '../../../../dist/membership/model/settings.js'
import { RingTopology } from '../../../../dist/membership/overlay/rings.js'
import { launch, startRemote } from '../../../lib/launch.mjs'
import { until } from '../../../lib/until.mjs'
import { readMemberEvent } from '../../vs-serf/views.mjs'

const LOG_POLL_MS = 300

export async function startSkein({ node, listen, seeds, wrap, onChange }, tuning = {}) {
  const { observersMax = MACHINE_DEFAULTS.observersMax, ...heartbeat } = tuning
  const options = { nodeId: `${node}`, listen, seeds: [seeds[0]], observersMax, heartbeat }
  const child = await startRemote(new URL('./skein-agent.mjs', import.meta.url), options, { wrap })
  child.on('message', (message) => 'subject' in message && onChange(message))
  return {
    child,
    join: () => child.call('join'),
    memberCount: async () => (await child.call('members')).length,
    blockLoop: (forMs) => child.call('blockLoop', forMs),
    async subjects() {
      const members = (await child.call('members')).sort((a, b) => (a.uid < b.uid ? -1 : 1))
      const rings = new RingTopology(uidIndexOf(members.map(({ uid }) => uid)), observersMax)
      const nodes = members.map(({ nodeId }) => Number(nodeId))
      return Array.from(rings.subjectsOf(nodes.indexOf(node)), (slot) => nodes[slot])
    },
  }
}

/** The agent joins through all earlier ones, because one that missed the broadcast would wait 30 s. */
export async function startSerf({ node, listen, seeds, wrap, onChange }) {
  const words = [
    'serf',
    'agent',
    '-node',
    `${node}`,
    '-bind',
    listen,
    ...seeds.flatMap((seed) => ['-join', seed]),
  ]
  const members = new Set()
  const child = launchLogged(wrap(words), (line, writtenMs) => {
    const event = readMemberEvent(line)
    if (event === undefined) return
    members.add(Number(event.node))
    // Serf logs whole seconds. They limit the error if it wrote again before this process read the line.
    const atMs = Math.min(writtenMs, Date.parse(line.trim().slice(0, 19)) + 1000)
    onChange({ atMs, subject: Number(event.node), isFailed: event.type !== 'Join' })
  })
  await until(() => members.has(0), `Serf agent ${node} to join`)
  return {
    child,
    memberCount: () => members.size,
    subjects: () => [...members].filter((member) => member !== node),
  }
}

/** Reads the child's output through a file, whose modification time does not depend on when it is read. */
function launchLogged(words, onLine) {
  const folder = mkdtempSync(join(tmpdir(), 'skein-serf-'))
  const file = openSync(join(folder, 'log'), 'a+')
  rmSync(folder, { recursive: true })
  const child = launch(words, { stdio: ['ignore', file, 'inherit'] })
  let offset = 0
  const timer = setInterval(() => {
    const { size, mtimeMs } = fstatSync(file)
    if (size === offset) return
    const bytes = Buffer.alloc(size - offset)
    readSync(file, bytes, 0, bytes.length, offset)
    offset += bytes.lastIndexOf('\n') + 1
    for (const line of bytes.toString().split('\n').slice(0, -1)) onLine(line, Math.round(mtimeMs))
  }, LOG_POLL_MS)
  child.once('close', () => {
    clearInterval(timer)
    closeSync(file)
  })
  return child
}
