/**
 * The scenarios of sockets.slow.io.test.ts: `node socket-stories.mjs BUILT TRANSPORT STORY`. Each runs in its
 * own network and mount namespaces.
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { createSocket } from 'node:dgram'
import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import { closeSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { networkInterfaces, tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import packet from 'dns-packet'

const [built, transport, story] = process.argv.slice(2)
const { createTransport, joinCluster, keepMajority } = await import(built)
const sh = (script, input = '') => execFileSync('sh', ['-ec', script], { input, encoding: 'utf8' })
const setting = (name, value) => writeFileSync(`/proc/sys/net/${name}`, `${value}`)
/** Long timeouts, so that none decides a scenario. */
const PATIENT = {
  dial: { connectTimeoutMs: 60_000 },
  messaging: { requestTimeoutMs: 30_000, unreachableTimeoutMs: 30_000 },
}

assert.deepEqual(networkInterfaces(), {}, 'this changes the network: run it under unshare --net --mount')
sh('ip link set lo up')

function hosts(names, others = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'skein-hosts-'))
  const lines = Object.entries(names).flatMap(([name, list]) => list.map((ip) => `${ip} ${name}\n`))
  const files = {
    hosts: lines.join(''),
    'host.conf': 'multi on\n',
    'nsswitch.conf': 'hosts: files\n',
    ...others,
  }
  for (const [name, text] of Object.entries(files)) {
    writeFileSync(join(folder, name), text)
    sh(`[ ! -e /etc/${name} ] || mount --bind ${join(folder, name)} /etc/${name}`)
  }
  rmSync(folder, { recursive: true })
}

/** Replaces the firewall rule. */
function filter(rule = '') {
  sh(
    'nft -f -',
    `flush ruleset\ntable inet t {\nchain i {\ntype filter hook input priority 0\n${rule}\n}\n}\n`,
  )
}

const lose = (match) => filter(`${match} drop`)
const sockets = (which) => sh(`ss -Hnto ${which}`).split('\n').filter(Boolean)

async function until(is, what, boundMs = 30_000) {
  for (const endMs = performance.now() + boundMs; !is(); await sleep(50))
    assert.ok(performance.now() < endMs, `waited in vain for ${what}`)
}

async function start(listen, options = {}) {
  const node = await createTransport({ listen, transport, secret: false, ...PATIENT, ...options })
  node.handle('who', () => node.uid)
  return node
}

const who = async (node, to) => new TextDecoder().decode(await node.request(to, 'who', ''))
const member = (options) =>
  joinCluster({ name: 'story', transport, secret: false, joinTimeoutMs: 30_000, ...options })
const inOrder = async (name) =>
  (await lookup(name, { all: true, verbatim: true })).map(({ address }) => address)

async function names() {
  const range = (net, count) => Array.from({ length: count }, (_, at) => `127.0.${net}.${at + 1}`)
  hosts({
    silent: range(1, 3),
    slow: range(2, 2),
    many: range(3, 7),
    partly: ['fd00::9', '192.0.2.9', '127.0.4.1'],
  })
  const [silent, slow, many] = await Promise.all(['silent', 'slow', 'many'].map(inOrder))
  const caller = await start('127.0.0.1:0')
  const gated = []
  caller.on('gated', (event) => gated.push(event))

  lose(`ip daddr { ${silent[0]}, ${silent[1]} }`)
  const third = await start(`${silent[2]}:7001`, { advertise: 'silent:7001' })
  assert.equal(await who(caller, 'silent:7001'), third.uid)
  assert.deepEqual(sockets('state syn-sent'), [], 'attempts that have lost are ended')

  lose(`ip daddr { ${slow[0]}, ${slow[1]} }`)
  const first = await start(`${slow[0]}:7002`, { advertise: 'slow:7002' })
  const answer = who(caller, 'slow:7002')
  await until(() => sockets('state syn-sent').length === 2, 'two attempts side by side')
  lose(`ip daddr ${slow[1]}`)
  assert.equal(await answer, first.uid)

  const last = await start(`${many.at(-1)}:7003`, { advertise: 'many:7003' })
  assert.equal(await who(caller, 'many:7003'), last.uid)
  assert.deepEqual(gated, [])

  // A route makes the resolver list these addresses first, although they are not local.
  sh('ip route add 192.0.2.0/24 dev lo src 127.0.0.1')
  const partly = await start('partly:7004')
  assert.equal(await who(caller, 'partly:7004'), partly.uid)
}

/** Resolves every name to `ip` after `delayMs`, or never if that is undefined. */
async function nameServer() {
  hosts(
    {},
    {
      'nsswitch.conf': 'hosts: dns\n',
      'resolv.conf': 'nameserver 127.0.0.1\noptions timeout:3 attempts:1\n',
    },
  )
  const state = { delayMs: 0, asked: 0, ip: '127.0.0.1' }
  const server = createSocket('udp4', (bytes, from) => {
    const { id, questions } = packet.decode(bytes)
    const answers = questions.filter(({ type }) => type === 'A').map((one) => ({ ...one, data: state.ip }))
    const reply = packet.encode({
      type: 'response',
      id,
      flags: packet.RECURSION_AVAILABLE,
      questions,
      answers,
    })
    state.asked += 1
    if (state.delayMs !== undefined)
      setTimeout(() => server.send(reply, from.port, from.address), state.delayMs)
  })
  await once(server.bind(53, '127.0.0.1'), 'listening')
  return state
}

async function lookups() {
  const dns = await nameServer()
  const named = (port) => start(`127.0.0.1:${port}`, { advertise: `n${port}.test:${port}`, dial: {} })
  const [caller, first, second] = [await named(7001), await named(7002), await named(7003)]
  const gated = []
  caller.on('gated', (event) => gated.push(event))
  dns.delayMs = 1200
  assert.equal(await who(caller, 'n7002.test:7002'), first.uid)
  assert.deepEqual(gated, [], 'the lookup does not count against the connect timeout')
  dns.delayMs = 0
  await who(caller, 'n7003.test:7003')

  Object.assign(dns, { delayMs: undefined, asked: 0 })
  await caller.request('n7002.test:7002', 'who', '', { lane: 'large' })
  assert.equal(dns.asked, 0, 'a lane dials the address of its link')
  // This node has accepted its link, and has never resolved the name.
  await second.request({ uid: caller.uid, nodeId: caller.nodeId, address: caller.address }, 'who', '', {
    lane: 'large',
  })

  await first.close()
  await until(() => !caller.peers().some(({ uid, linked }) => uid === first.uid && linked), 'the link to end')
  const successor = await named(7002)
  assert.equal(await who(caller, 'n7002.test:7002'), successor.uid)
  await assert.rejects(who(caller, 'new.test:7004'), { message: /DNS lookup of new.test failed/ })
  assert.match(gated.at(-1).lookupFailure, /^(EAI_AGAIN|ETIMEOUT)$/)
}

async function moved() {
  const dns = await nameServer()
  const advertise = 'service.test:7002'
  const caller = await start('127.0.0.1:7001', { dial: {}, unixSockets: false })
  const [old, next] = [
    await start('127.0.0.2:7002', { advertise }),
    await start('127.0.0.3:7002', { advertise }),
  ]
  dns.ip = '127.0.0.2'
  assert.equal(await who(caller, advertise), old.uid)

  filter('ip daddr 127.0.0.2 drop\nip saddr 127.0.0.2 drop\ntcp dport 7001 drop')
  dns.asked = 0
  const lost = assert.rejects(who(caller, advertise), { maybeHandled: true })
  await until(() => dns.asked >= 2, 'a lookup, which still finds the old address')
  assert.equal(caller.counters().linksDown, 0, 'the lookup does not wait for the link to time out')
  dns.ip = '127.0.0.3'
  await lost
  assert.equal(await who(caller, advertise), next.uid)
}

async function slowPath() {
  const callee = await start('127.0.0.1:7001', { advertise: '127.0.0.1:7002', unixSockets: false })
  const proxy = createServer(async (near) => {
    await sleep(
      500,
      near.on('error', () => {}),
    )
    near.pipe(connect(7001, '127.0.0.1').on('error', () => {})).pipe(near)
  })
  await once(proxy.listen(7002, '127.0.0.1'), 'listening')
  const caller = await start('127.0.0.1:0', { dial: { connectTimeoutMs: 400 } })
  // The first dial is too short for the proxy.
  let answer
  for (let attempt = 0; attempt < 4; attempt += 1)
    answer ??= await who(caller, '127.0.0.1:7002').catch(() => {})
  assert.equal(answer, callee.uid)

  const rejected = new Promise((resolve) =>
    callee.on('badInput', (event) => event.reason === 'frameTooLarge' && resolve(event)),
  )
  connect(7001, '127.0.0.1').end('HEAD / HTTP/1.1\r\n\r\n').resume()
  assert.equal((await rejected).isHttp, true)
}

async function ipv6() {
  // `[::]` must be dual-stack regardless of this setting.
  setting('ipv6/bindv6only', 1)
  const both = await start('[::]:7001', { advertise: '127.0.0.1:7001' })
  assert.equal(await who(await start('[::1]:0'), '127.0.0.1:7001'), both.uid)

  sh('ip addr del 127.0.0.1/8 dev lo; for n in 1 2 3; do ip addr add fd00::$n/128 dev lo nodad; done')
  // Spell the address without brackets, as host and port, and uncompressed.
  const seeds = ['[FD00:0:0:0:0:0:0:1]:7355']
  const members = [
    await member({ listen: 'fd00::1:7355', seeds }),
    await member({ listen: { host: 'fd00::2', port: 7355 }, seeds }),
    await member({ listen: ':::7356', advertise: 'fd00::3:7356', seeds }),
  ]
  await until(() => members.every(({ state }) => state.members.length === 3), 'a cluster of three')
  members[1].handle('who', () => 'second')
  assert.equal(await who(members[2], '[fd00:0::2]:7355'), 'second')

  sh('ip link add br-Zone type veth peer name far; ip link set br-Zone up; ip link set far up')
  sh('ip addr add fe80::7/64 dev br-Zone nodad')
  await until(() => networkInterfaces()['br-Zone'] !== undefined, 'the interface')
  const { scopeid } = networkInterfaces()['br-Zone'][0]
  const caller = await start('[fd00::1]:0')
  for (const there of ['[fe80::7%br-Zone]:7002', `[fe80::7%${scopeid}]:7003`]) {
    const zoned = await start(there)
    assert.equal(await who(caller, there), zoned.uid)
  }
}

async function ownNames() {
  hosts({ localhost: ['127.0.0.1', '::1'] })
  const spellings = ['localhost', 'LocalHost', '[::1]', '[0:0:0:0:0:0:0:1]', '127.0.0.1']
  const node = await start('[::]:7001', { advertise: '[::1]:7001' })
  for (const host of spellings) assert.equal(await who(node, `${host}:7001`), node.uid)
  const seeds = spellings.map((host) => `${host}:7002`)
  const alone = await member({
    listen: '[::]:7002',
    advertise: 'localhost:7002',
    seeds,
    downing: keepMajority(),
  })
  assert.equal(alone.state.members.length, 1)
}

/** Lanes stay on TCP, as between hosts. */
async function pair() {
  const options = { unixSockets: false }
  const [caller, callee] = [await start('127.0.0.1:7001', options), await start('127.0.0.2:7002', options)]
  assert.equal(await who(caller, callee.address), callee.uid)
  // With nothing in flight, the timer that `ss` shows is that of keep-alive.
  const isIdle = (line) => line.includes('keepalive')
  await sleep(200)
  await until(
    () => sockets('state established').filter(isIdle).length === 4,
    'both ends of link and lane to be kept alive',
    10_000,
  )
  return { caller, callee }
}

async function reboot() {
  const { caller, callee } = await pair()
  // Its goodbye and its last dials are blocked, and the reset stops retransmission.
  filter('tcp sport 7002 reject with tcp reset\ntcp flags == syn reject with tcp reset')
  await callee.close()
  await until(() => sockets('sport = 7002').length === 0, 'the kernel to forget the connections')
  filter()
  const next = await start('127.0.0.2:7002')
  // The request is sent on a dead socket, so its outcome is unknown.
  await assert.rejects(who(caller, next.address), { message: /discarded the state of/, maybeHandled: true })
  assert.equal(await who(caller, next.address), next.uid)
}

async function vanish() {
  const { caller, callee } = await pair()
  lose('meta l4proto tcp')
  await until(() => sockets('state established').length === 0, 'all sockets to be closed', 50_000)
  await until(() => caller.peers().length + callee.peers().length === 0, 'both to have noticed')
}

async function descriptors() {
  hosts({ named: ['127.0.0.1'] })
  const errors = []
  const logger = { debug() {}, info() {}, warn() {}, error: (_, text) => errors.push(text) }
  const caller = await start('127.0.0.1:0', { logger, unixSockets: false })
  const callees = [await start('127.0.0.1:0'), await start('named:0'), await start('127.0.0.1:0')]
  const reasons = new Set()
  caller.on('gated', ({ reason }) => reasons.add(reason))
  await who(caller, callees[2].address)
  sh(`prlimit --pid ${process.pid} --nofile=100:`)
  const held = []
  assert.throws(() => {
    for (;;) held.push(openSync('/dev/null'))
  }, /EMFILE/)

  const shortage = { message: /no file descriptors left.*ulimit -n/ }
  for (const { address } of callees.slice(0, 2)) await assert.rejects(who(caller, address), shortage)
  assert.deepEqual([...reasons], ['noDescriptors'])
  // The link is up, but this lane is not open yet.
  await assert.rejects(
    caller.request(callees[2].address, 'who', '', { lane: 'large', timeoutMs: 1000 }),
    shortage,
  )
  await assert.rejects(start('127.0.0.1:0'), shortage)
  assert.match(errors.join('\n'), /^this process has no file descriptors left.*$/)

  for (const fd of held) closeSync(fd)
  for (const { address, uid } of callees) assert.equal(await who(caller, address), uid)
}

await { names, lookups, moved, slowPath, ipv6, ownNames, reboot, vanish, descriptors }[story]()
process.exit(0)
