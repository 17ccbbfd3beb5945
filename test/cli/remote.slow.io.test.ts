/** The client behaves alike through a management server and a control socket. */
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import type { AgentClient } from '../../src/cli/operate/agent-client.js'
import { connectAgent, views } from '../../src/cli/operate/connect.js'
import { follow } from '../../src/cli/operate/follow.js'
import type { Membership } from '../../src/cluster/membership.js'
import { serveControl } from '../../src/node/index.js'
import { serveManagement } from '../../src/operate/management/index.js'
import { Nodes } from '../cluster/support.js'
import { folderForFile } from '../support/folders.js'
import { waitFor } from '../support/wait.js'

const TOKEN = 'a-token-of-this-test'

let folder: string
let nodes: Nodes
let cluster: Membership[]
let remote: AgentClient
let local: AgentClient

beforeEach(async () => {
  folder = folderForFile()
  nodes = new Nodes('memory')
  cluster = await nodes.form(3)
  const first = cluster[0]!
  const { url } = await serveManagement(first, { listen: '127.0.0.1:0', token: TOKEN })
  remote = await connectAgent({ url, tokenFile: [TOKEN] })
  const path = join(folder, 'control')
  await serveControl(first, { path })
  local = await connectAgent({ agent: path })
})

afterEach(async () => {
  await nodes.end()
})

it('answers as the socket does, and refuses with the same codes', async () => {
  await waitFor(() => cluster[0]!.state.converged)
  expect(await remote.state()).toEqual(await local.state())
  const explanations = await Promise.all([remote, local].map((client) => client.explain()))
  const [first, second] = explanations.map((explanation) => Object.keys(explanation))
  expect(first).toEqual(second)
  const decisions = await Promise.all([remote, local].map((client) => client.decisions()))
  expect(decisions[0]!.decisions).toEqual(decisions[1]!.decisions)
  for (const { cmd, ...body } of [
    { cmd: 'down', node: 'n7' },
    { cmd: 'leave', node: 'n7' },
    { cmd: 'down', node: 'n2', onlyUnreachable: true },
  ] as const) {
    const [there, here] = await Promise.all(
      [remote, local].map((client) => client.request(`/cluster/${cmd}`, body).catch((error) => error)),
    )
    expect(there).toMatchObject({ code: here.code, exit: here.exit, message: here.message })
  }
})

it.each(['--url', '--agent'])('streams state changes, events and the close reason (%s)', async (flag) => {
  const client = flag === '--url' ? remote : local
  const types: string[] = []
  const seen: number[] = []
  for await (const { state, events, closed } of follow(client)) {
    if (seen.length === 0) await client.request('/cluster/down', { node: 'n3' })
    if (state !== undefined) seen.push(state.members.length)
    for (const { type } of events) types.push(type)
    if (closed !== undefined) expect(closed).toMatchObject({ reason: 'left' })
    else if (seen.at(-1) === 2) await client.request('/cluster/leave', { node: 'n1' }).catch(() => {})
  }
  expect(types).toEqual(expect.arrayContaining(['memberDowned', 'memberRemoved', 'closed']))
})

it('stops when its signal aborts', async () => {
  for (const client of [remote, local]) {
    const late = AbortSignal.timeout(300)
    const reading = async () => {
      for await (const view of views(client, late)) expect(view).toHaveProperty('members')
    }
    await expect(reading()).rejects.toThrow()
    expect(late.aborted).toBe(true)
  }
})
