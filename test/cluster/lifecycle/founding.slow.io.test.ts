/** The founding rules that depend on real handshakes and name resolution. */
import { expect, it } from 'vitest'
import { joinCluster, keepMajority } from '../../../src/node/index.js'
import { reservePorts } from '../../support/ports.js'

const SECRET = 'the secret of this cluster'

it.each([
  [SECRET, undefined],
  [SECRET, `${SECRET}?`],
  [undefined, SECRET],
])(
  'F4: foundAloneAfterMs does not skip a seed with the secret %j if the own is %j',
  async (theirs, secret) => {
    const seeds = (await reservePorts(2)).map((port) => `127.0.0.1:${port}`)
    await using _member = await joinCluster({ name: 'f4', listen: seeds[0]!, secret: theirs })
    const joining = joinCluster({
      name: 'f4',
      listen: seeds[1]!,
      seeds,
      downing: keepMajority(),
      secret,
      foundAloneAfterMs: 500,
      joinTimeoutMs: 1500,
    })
    await expect(joining).rejects.toMatchObject({
      code: 'ERR_SKEIN_JOIN_TIMEOUT',
      message: expect.stringMatching(/secret/),
    })
  },
)

it('F2: seeds that are listed under other names count as answering', async () => {
  const ports = await reservePorts(3)
  const seeds = ports.map((port) => `localhost:${port}`)
  const nodes = await Promise.all(
    ports.map((port) =>
      joinCluster({
        name: 'f2',
        listen: `127.0.0.1:${port}`,
        seeds,
        downing: keepMajority(),
        foundAloneAfterMs: false,
      }),
    ),
  )
  const founders = nodes.filter(({ self }) => self.upNumber === 1)
  await Promise.all(nodes.map((node) => node.close()))
  expect(founders).toHaveLength(1)
})

it('F5: joins through a seed that is listed under another name', async () => {
  await using first = await joinCluster({ name: 'f5', listen: '127.0.0.1:0' })
  await using second = await joinCluster({
    name: 'f5',
    listen: '127.0.0.1:0',
    seeds: [`localhost:${first.self.address.port}`],
  })
  expect(second.state.members).toHaveLength(2)
})
