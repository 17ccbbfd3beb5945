import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { folderForTest } from '../support/folders.js'
import { environment, SkeinProcess } from './process.js'

const TOKEN = 'known-to-the-operator'

it('logs a refused token and an accepted command, each as one line without the token', async () => {
  const home = folderForTest()
  const tokenFile = join(home, 'token')
  writeFileSync(tokenFile, TOKEN)
  const node = ['--cluster', 'orders', '--listen', '127.0.0.1:0', '--node-id', 'n1']
  const management = ['--management', '127.0.0.1:0', '--management-token-file', tokenFile]
  const agent = new SkeinProcess(['agent', ...node, ...management], { env: environment(home) })
  onTestFinished(() => agent.kill())
  const [url] = /http:\/\/[\d.:]+/.exec(await agent.line(/http:\/\//))!
  await agent.line(/n1.* is up/)
  const leave = async (token: string) => {
    const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' }
    return (await fetch(`${url}/cluster/leave`, { method: 'POST', headers, body: '{\n"node":"n1"}' })).status
  }
  expect(await leave('not-the-token')).toBe(401)
  await agent.line(/WARN .*127\.0\.0\.1 requested \/cluster\/leave without a valid token/)
  await leave(TOKEN)
  await agent.line(/INFO .*requested \/cluster\/leave, and it was accepted: \{ "node":"n1"\}$/)
  expect(agent.lines.join('\n')).not.toMatch(/the-token|the-operator/)
})
