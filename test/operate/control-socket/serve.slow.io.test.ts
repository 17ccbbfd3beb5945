/** `serveControl` makes an embedded node available to the command line. */

import { existsSync } from 'node:fs'
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { follow } from '../../../src/cli/operate/follow.js'
import { leaveCommand } from '../../../src/cli/operate/leave-command.js'
import { SocketClient } from '../../../src/cli/operate/socket-client.js'
import { serveControl } from '../../../src/node/index.js'
import { socketPaths } from '../../../src/operate/control-socket/socket-file.js'
import { Nodes } from '../../cluster/support.js'
import { folderForFile } from '../../support/folders.js'
import { waitFor } from '../../support/wait.js'
import { useFolder } from './support.js'

let home: string
let restore: () => void
let nodes: Nodes

beforeEach(() => {
  home = folderForFile()
  restore = useFolder(home)
  nodes = new Nodes('memory')
})

afterEach(async () => {
  await nodes.end()
  restore()
})

describe('serveControl', () => {
  it('creates a discoverable socket, and removes it when the node closes', async () => {
    const [first] = await nodes.form(2)
    const { path } = await serveControl(first!)
    expect(socketPaths()).toEqual([path])
    const client = new SocketClient(path)
    expect(await client.identify()).toMatchObject({
      who: { cluster: nodes.name, nodeId: 'n1', uid: first!.self.uid, status: 'up' },
    })
    expect(await client.explain()).toMatchObject({ members: [{}, {}] })
    const items = follow(client)
    await items.next()
    await first!.close()
    await waitFor(() => !existsSync(path))
    let last: unknown
    for await (const item of items) last = item
    expect(last).toMatchObject({ closed: { reason: 'closed' } })
  })

  it('downs by name, spares a reachable member, and starts a leave', async () => {
    const [first, second, third] = await nodes.form(3)
    const client = new SocketClient((await serveControl(first!)).path)
    await expect(
      client.request('/cluster/down', { node: 'n2', onlyUnreachable: true }),
    ).rejects.toMatchObject({
      code: 'ERR_REACHABLE',
    })
    await client.request('/cluster/leave', { node: 'n3' })
    expect(await third!.closed).toMatchObject({ reason: 'left' })
    const rejoining = new Promise((resolve) => second!.once('rejoining', resolve))
    await client.request('/cluster/down', { node: 'n2' })
    expect(await rejoining).toMatchObject({ reason: 'downed' })
    await expect(client.request('/cluster/down', { node: 'n7' })).rejects.toMatchObject({
      code: 'ERR_SKEIN_NOT_MEMBER',
    })
    await client.request('/control/leave', {})
    expect(await first!.closed).toMatchObject({ reason: 'left' })
  })
})

it('skein leave fails if the connected node leaves before the named member', async () => {
  const stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  onTestFinished(() => {
    stderr.mockRestore()
    process.exitCode = undefined
  })
  const [, connected, slow] = await nodes.form(3)
  const { path } = await serveControl(connected!)
  const command = leaveCommand().parseAsync(['n3', '--agent', path], { from: 'user' })
  slow!.beforeExit(async () => {
    await connected!.leave()
    await command
  })
  await command
  expect(process.exitCode).toBe(1)
  expect(stderr).toHaveBeenCalledWith(expect.stringMatching(/n3.*may still be leaving/))
})
