import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import { beforeEach, expect, it, onTestFinished } from 'vitest'
import { findAgent } from '../../../src/cli/operate/find-agent.js'
import { follow } from '../../../src/cli/operate/follow.js'
import { SocketClient } from '../../../src/cli/operate/socket-client.js'
import { freshSocketPath } from '../../../src/operate/control-socket/socket-file.js'
import { folderForTest } from '../../support/folders.js'
import { useFolder } from './support.js'

beforeEach(() => useFolder(folderForTest()))

async function agent(nodeId: string, serve: (socket: Socket) => void): Promise<SocketClient> {
  const path = freshSocketPath(nodeId)
  const server = createServer((socket) => serve(socket.on('error', () => {}))).listen(path)
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  return new SocketClient(path)
}

it('an agent that closes what it accepts may be out of descriptors, and the client says so', async () => {
  const client = await agent('n1', (socket) => socket.destroy())
  const message = expect.stringContaining('out of file descriptors')
  await expect(client.explain()).rejects.toMatchObject({ code: 'ERR_NO_AGENT', exit: 2, message })
  await expect(findAgent('n1')).rejects.toMatchObject({ exit: 2, message })
})

it('a blocked agent is reported as such, and a watcher of it can be aborted', async () => {
  const client = await agent('n1', (socket) => socket.resume())
  await expect(client.identify(1)).rejects.toThrow('its event loop may be blocked')
  await expect(follow(client, AbortSignal.timeout(1)).next()).rejects.toThrow('aborted')
})

it('a blocked agent that is asked for by name does not answer, but is not unknown', async () => {
  await agent('m0', (socket) => socket.resume())
  await expect(findAgent('m0')).rejects.toThrow(/the agent at .* does not answer/)
})

it('a node of 0.9.0 needs --url, however the command names it', async () => {
  const refusal = '{"v":1,"id":0,"ok":false,"code":"ERR_MALFORMED_REQUEST","message":"expected a line"}\n'
  const { place } = await agent('n1', (socket) => socket.once('data', () => socket.end(refusal)))
  for (const name of [undefined, 'n1', place])
    await expect(findAgent(name).then((client) => client.state())).rejects.toMatchObject({
      code: 'ERR_UNSUPPORTED_VERSION',
      exit: 2,
      message: expect.stringMatching(/0\.9\.0 or older.*--url/),
    })
  await expect(findAgent('127.0.0.1:7355')).rejects.toThrow('0.9.0 or older: use --url')
})
