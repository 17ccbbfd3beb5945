/** Sockets on unusual networks. Each scenario has its own process, network namespace and /etc/hosts. */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { describe, it } from 'vitest'
import { noHostNetwork } from '../../src/lab/live/host-network.js'
import { NATIVE_MISSING } from '../cluster/support.js'

const STORIES = fileURLToPath(new URL('./socket-stories.mjs', import.meta.url))
const BUILT = new URL('../../dist/entries/index.js', import.meta.url).href
const APART = [...(process.getuid?.() === 0 ? [] : ['--user', '--map-root-user']), '--net', '--mount']
const TRANSPORTS = NATIVE_MISSING ? ['net'] : ['native', 'net']

const runStory = (story: string, transport: string) =>
  promisify(execFile)('unshare', [...APART, process.execPath, STORIES, BUILT, transport, story], {
    timeout: 110_000,
  })

describe.skipIf(noHostNetwork() !== undefined).each(TRANSPORTS)('sockets of %s', (transport) => {
  it.for([
    ['names', 'a name is reached past silent and refusing addresses, and at a slow one'],
    ['lookups', 'a slow name server is waited for, and a silent one is survived and named'],
    ['moved', 'a caller follows a name that changes some time after its machine has vanished'],
    ['slowPath', 'the connect timeout adapts to a slow proxy, and an HTTP request is named'],
    ['ipv6', 'a cluster forms on IPv6 alone, on both families, and with zones'],
    ['ownNames', 'a node knows itself under each of its names'],
    ['reboot', 'a host that rebooted silently is reached, and every socket is kept alive'],
    ['descriptors', 'a process without descriptors says so, and goes on when it has some'],
  ])('%s: %s', { timeout: 120_000 }, async ([story]) => {
    await runStory(story!, transport)
  })

  // It waits for half a minute.
  it.runIf(process.env['SKEIN_VANISH'] === '1')(
    'the sockets to a vanished host are closed',
    { timeout: 120_000 },
    async () => {
      await runStory('vanish', transport)
    },
  )
})
