/** `skein leave` reports success although the application exits as soon as its node closes. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { folderForFile } from '../support/folders.js'
import { reservePorts } from '../support/ports.js'
import { SkeinProcess } from './process.js'

const SKEIN = new URL('../../dist/node/index.js', import.meta.url)
const token = 'a-token-of-this-test'
const tokenFile = join(folderForFile(), 'token')
writeFileSync(tokenFile, token, { mode: 0o600 })

describe.each(['closed.then(exit)', "on('closed', exit)"])('with cluster.%s', (subscription) => {
  it.each(['socket', 'http', 'auto'])('the node has left (%s)', async (server) => {
    const listen = `127.0.0.1:${(await reservePorts(1))[0]}`
    const management = server === 'socket' ? undefined : { listen, token, host: server }
    const program = `import { joinCluster, serveControl } from '${SKEIN}'
      const cluster = await joinCluster(${JSON.stringify({ name: 'leave', listen: '127.0.0.1:0', management })})
      const exit = () => process.exit(0)
      cluster.${subscription}
      console.log((await serveControl(cluster)).path)`
    const node = new SkeinProcess([], {
      wrap: () => [process.execPath, ['--input-type=module', '-e', program]],
    })
    onTestFinished(() => node.kill())
    const path = await node.line(/./, 60_000)
    const leave = new SkeinProcess([
      'leave',
      ...(management ? ['--url', `http://${listen}`, '--token-file', tokenFile] : ['--agent', path]),
    ])
    expect(await leave.ended, leave.stderr.join('\n')).toBe(0)
    expect(leave.lines).toEqual([expect.stringContaining('has left')])
  })
})
