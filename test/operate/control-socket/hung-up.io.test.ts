import { once } from 'node:events'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { ask } from '../../../src/operate/control-socket/client.js'
import { folderForTest } from '../../support/folders.js'

it('an agent that closes what it accepts may be out of descriptors, and the client says so', async () => {
  const path = join(folderForTest(), 'agent.sock')
  const server = createServer((socket) => socket.destroy()).listen(path)
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  await expect(ask(path, { cmd: 'explain' })).rejects.toMatchObject({
    code: 'ERR_NO_ANSWER',
    message: expect.stringContaining('out of file descriptors'),
  })
})
