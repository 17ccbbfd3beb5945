/** Options as environment variables give them: string values, `optionsFromEnv` and `agent --from-env`. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { agentCommand, flagsOf } from '../../src/cli/agent-command.js'
import {
  createTransport,
  describeOptions,
  joinCluster,
  type MessageTransport,
  manual,
  optionsFromEnv,
} from '../../src/node/index.js'
import { joinOptions } from '../../src/node/settings/settings.js'
import { folderForTest } from '../support/folders.js'
import { Authority } from '../transport/tls-certificates.js'

const REQUIRED = { SKEIN_CLUSTER: 'shop', SKEIN_LISTEN: '127.0.0.1:0' }
const parse = (line: string) =>
  agentCommand()
    .exitOverride()
    .action(() => {})
    .parse(line.split(' '), { from: 'user' })

it.each(['a:1,b:2', ' a:1, b:2,\n', 'a:1 b:2', 'a:1, b:2'.split(',')].map((seeds) => ({ seeds })))(
  'accepts the seeds $seeds and a port as a string',
  ({ seeds }) => {
    expect(
      describeOptions({ name: 'shop', listen: { host: 'a', port: '1' }, seeds, downing: manual() }),
    ).toMatchObject({ listen: { value: 'a:1' }, seeds: { value: ['a:1', 'b:2'] } })
  },
)

it.each(['', '1e3', '0x10', '-1', '65536'])('rejects the port %j', (port) => {
  expect(() => describeOptions({ name: 'shop', listen: { host: 'a', port } })).toThrow('option listen')
})

it('omits unset and empty variables, so that they do not override defaults in a spread', () => {
  expect(optionsFromEnv({ ...REQUIRED, SKEIN_SEEDS: ' ', SKEIN_PORT: 'tcp://x' })).toStrictEqual({
    name: 'shop',
    listen: '127.0.0.1:0',
  })
})

it('gives the same options as the corresponding agent flags', () => {
  const env = {
    ...REQUIRED,
    SKEIN_ROLES: 'a, b',
    SKEIN_METADATA: 'k=v, l=w',
    SKEIN_REJOIN: 'false',
    SKEIN_TRANSPORT: 'net',
    SKEIN_DOWNING: 'staticQuorum',
    SKEIN_QUORUM_SIZE: '2',
    SKEIN_MANAGEMENT: '127.0.0.1:1',
    SKEIN_DISCOVERY: 'static:a:1, b:1; static:c:1',
    SKEIN_REQUIRED_CONTACT_POINTS: '2',
  }
  const command = parse(
    '--cluster shop --listen 127.0.0.1:0 --roles a,b --metadata k=v --metadata l=w --no-rejoin --transport net ' +
      '--downing staticQuorum --quorum-size 2 --management 127.0.0.1:1 --discovery static:a:1,b:1 ' +
      '--discovery static:c:1 --required-contact-points 2',
  )
  expect(describeOptions(optionsFromEnv(env))).toEqual(describeOptions(joinOptions(flagsOf(command))))
})

it('the agent reads variables only with --from-env, and flags override them', () => {
  const env = { ...REQUIRED, SKEIN_ZONE: 'a', SKEIN_REJOIN: '0' }
  expect(flagsOf(parse('--from-env --zone b'), env)).toMatchObject({
    cluster: 'shop',
    zone: 'b',
    rejoin: false,
  })
  expect(flagsOf(parse('--cluster c --listen a:1'), env).zone).toBeUndefined()
})

it.each(
  Object.entries({
    SKEIN_MIN_MEMBERS: '3x',
    SKEIN_REJOIN: 'maybe',
    SKEIN_DOWNING: 'majority',
    SKEIN_QUORUM_SIZE: '2',
    SKEIN_DISCOVERY: 'other:x',
    SKEIN_SECRET: '',
    SKEIN_SECRET_FILE: '',
    SKEIN_MANAGEMENT_TOKEN_FILE: '',
    SKEIN_TLS_CERT: '',
    SKEIN_TLS_CRL: ' ',
    SKEIN_TLS_DIR: '',
    SKEIN_TLS_CERT_FILE: 'missing.crt',
  }),
)('names %s in the error for %j', (variable, value) => {
  expect(() => optionsFromEnv({ ...REQUIRED, [variable]: value })).toThrow(
    expect.objectContaining({ code: 'ERR_SKEIN_INVALID_OPTION', message: expect.stringContaining(variable) }),
  )
})

it('starts a node with a secret file and certificates', async () => {
  const folder = folderForTest()
  const { cert, key, ca } = new Authority('ours').issue({ hosts: ['127.0.0.1'] })
  const secret = 'sixteen bytes or more'
  for (const [name, text] of Object.entries({ 'tls.crt': cert, 'tls.key': key, 'ca.crt': ca, secret }))
    writeFileSync(join(folder, name), `${text}\n`)
  const options = optionsFromEnv({
    ...REQUIRED,
    SKEIN_TLS_DIR: folder,
    SKEIN_SECRET_FILE: join(folder, 'secret'),
  })
  expect(options.secret).toEqual([secret])
  const node = await joinCluster(options)
  onTestFinished(() => node.close())
  expect(node.health()).toEqual({ ready: true, certificateExpiresAt: expect.any(String) })
})

it.each(['SKEIN_CLUSTER', 'SKEIN_LISTEN'])('a member names %s if it is missing', async (variable) => {
  await expect(joinCluster(optionsFromEnv({ ...REQUIRED, [variable]: undefined }))).rejects.toThrow(variable)
})

it('serves transports, which need neither a name nor an address', async () => {
  const env = { SKEIN_SECRET: '6f1c0d2a9b8e47c3a5d4e3f2a1b0c9d8' }
  await using service = await createTransport({
    ...optionsFromEnv({ ...env, SKEIN_LISTEN: '127.0.0.1:0' }),
    setup: (transport) => transport.handle('ping', () => 'pong'),
  })
  await using caller = await createTransport(optionsFromEnv(env, { setup: (_: MessageTransport) => {} }))
  await using stranger = await createTransport({ ...optionsFromEnv({}) })
  expect(await caller.request(service.address, 'ping', '')).toHaveLength(4)
  await expect(stranger.request(service.address, 'ping', '')).rejects.toThrow('secret')
})
