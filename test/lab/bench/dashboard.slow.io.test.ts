/** The scenes of `npm run bench -- dashboard`, which also takes the manual's screenshots. */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { expect, it, onTestFinished } from 'vitest'

it('the management server serves a simulated node', async () => {
  const server = fork(new URL('../../../bench/operate/dashboard/serve.mjs', import.meta.url), ['5'], {
    execArgv: [],
  })
  onTestFinished(() => void server.kill())
  const [ready] = await Promise.race([once(server, 'message'), once(server, 'exit')])
  expect(ready).toMatchObject({ result: { url: expect.any(String) } })
  const response = await fetch(new URL('/cluster/members', ready.result.url))
  expect(await response.json()).toMatchObject({ members: { length: 5 } })
})
