/** Every public call that takes options, by the name of its declaration. */

import * as discovery from '../../src/discovery/index.js'
import * as arbiters from '../../src/integrations/arbiters/index.js'
import { SkeinTransporter } from '../../src/integrations/frameworks/moleculer/index.js'
import { SkeinClient, SkeinServer } from '../../src/integrations/frameworks/nestjs/index.js'
import { createAdapter } from '../../src/integrations/frameworks/socket-io/index.js'
import * as skein from '../../src/node/index.js'
import { memoryNetwork, type TestCluster, testCluster } from '../../src/node/subpaths/testing.js'
import { openManagement, serveManagement } from '../../src/operate/management/index.js'
import { collectCluster } from '../../src/operate/metrics/index.js'
import { meterCluster, traceClusters } from '../../src/operate/otel/index.js'
import { diskSnapshots, objectSnapshots, redisSnapshots } from '../../src/services/snapshots/index.js'

/** The objects whose methods are called. */
export interface Subjects {
  readonly test: TestCluster<2>
  readonly a: skein.Cluster
  readonly b: skein.Member
  readonly client: skein.ClusterClient
  readonly transport: skein.MessageTransport
  readonly entities: skein.Sharded
  readonly job: ReturnType<skein.Cluster['host']>
  readonly context: skein.UnitContext
}

/** The key is the declaration, optionally followed by a space and a remark. */
type Calls = Readonly<Record<string, (given: never, subjects: Subjects) => unknown>>

const typed = skein.message<number>('t')
const none = undefined as never
const task = () => {}
const chunks = async function* () {}
const coded = (node: skein.Cluster) => skein.withCodec(node, skein.jsonCodec())
const [x, y] = [
  { host: '10.9.0.1', port: 1 },
  { host: '10.9.0.2', port: 1 },
] as const

export const THROWING: Calls = {
  aggregateDiscovery: (o) => discovery.aggregateDiscovery([discovery.staticDiscovery(['127.0.0.1:1'])], o),
  dnsDiscovery: (o) => discovery.dnsDiscovery(o),
  fileDiscovery: (o) => discovery.fileDiscovery('peers', o),
  kubernetesDiscovery: (o) => discovery.kubernetesDiscovery(o),
  etcdLease: (o) => arbiters.etcdLease(o),
  kubernetesLease: (o) => arbiters.kubernetesLease(o),
  fileLease: (o) => skein.fileLease('lease', o),
  memoryLease: (o) => skein.memoryLease(o),
  downAll: (o) => skein.downAll(o),
  keepMajority: (o) => skein.keepMajority(o),
  keepOldest: (o) => skein.keepOldest(o),
  keepReferee: (o) => skein.keepReferee(o),
  leaseMajority: (o) => skein.leaseMajority(o),
  staticQuorum: (o) => skein.staticQuorum(o),
  unsafeAutoDown: (o) => skein.unsafeAutoDown(o),
  describeOptions: (o) => skein.describeOptions(o),
  optionsFromEnv: (o) => skein.optionsFromEnv({ SKEIN_CLUSTER: 'c', SKEIN_LISTEN: '127.0.0.1:0' }, o),
  'optionsFromEnv env': (o) => skein.optionsFromEnv(o, { name: 'c', listen: '127.0.0.1:0' }),
  flatbuffersCodec: (o) => skein.flatbuffersCodec(o),
  jsonCodec: (o) => skein.jsonCodec(o),
  message: (o) => skein.message('t', o),
  on: (o) => skein.on(typed, task, o),
  diskSnapshots: (o) => diskSnapshots('snapshots', o),
  objectSnapshots: (o) => objectSnapshots({ get: task, put: task, delete: task, list: task } as never, o),
  redisSnapshots: (o) => redisSnapshots({ sendCommand: async () => null }, o),
  collectCluster: (o, { a }) => collectCluster(a, o),
  meterCluster: (o, { a }) => meterCluster(a, o),
  traceClusters: (o) => traceClusters(o),
  createAdapter: (o, { a }) => createAdapter(a, o),
  SkeinClient: (o) => new SkeinClient(o),
  SkeinServer: (o) => new SkeinServer(o),
  SkeinTransporter: (o) => new SkeinTransporter(o),
  memoryNetwork: (o) => memoryNetwork(o),
  'LinkFaults.cut': (o, { test }) => test.network.cut(x, y, o),
  'LinkFaults.flap': (o, { test }) => test.network.flap(x, y, o),
  'LinkFaults.clog': (o, { test }) => test.network.clog(x, y, 1, o),
  'LinkFaults.loss': (o, { test }) => test.network.loss(x, y, 1, o),
  'LinkFaults.reorder': (o, { test }) => test.network.reorder(x, y, 1, 1, o),
  'LinkFaults.duplicate': (o, { test }) => test.network.duplicate(x, y, 1, o),
  'LinkFaults.limit': (o, { test }) => test.network.limit(x, y, 1, o),
  'LinkFaults.setLatency': (o, { test }) => test.network.setLatency(x, y, { minMs: 1, maxMs: 1 }, o),
  'TestCluster.cut': (o, { test }) => test.cut(test.nodes[0], test.nodes[1], o),
  'Messaging.send': (o, { a, b }) => a.send(b, 't', '', o),
  'Messaging.send client': (o, { client, b }) => client.send(b, typed, 1, o),
  'Messaging.send transport': (o, { transport }) => transport.send(x, 't', '', o),
  'Messaging.stream': (o, { a, b }) => a.stream(b, 't', undefined, o),
  'Messaging.handle': (o, { a }) => a.handle('t', task, o),
  'Messaging.handleStream': (o, { a }) => a.handleStream('t', chunks, o),
  'Peer.send': (o, { a, b }) => a.peer(b).send('t', '', o),
  'Peer.stream': (o, { a, b }) => a.peer(b).stream('t', undefined, o),
  'Router.send': (o, { a }) => a.router().send('t', '', o),
  'Router.stream': (o, { a }) => a.router().stream('t', undefined, o),
  'TypedMessaging.send': (o, { a, b }) => coded(a).send(b, 't', 1, o),
  'TypedMessaging.stream': (o, { a, b }) => coded(a).stream(b, 't', undefined, o),
  'TypedMessaging.handle': (o, { a }) => coded(a).handle('t', task, o),
  'MessageTransport.on': (o, { transport }) => transport.on('handlerFailed', task, o),
  'MessageTransport.router': (o, { transport }) => transport.router([x], o),
  'MessageTransport.shutdown': (o, { transport }) => transport.shutdown(o),
  'MessageTransport.use': (o, { transport }) => transport.use(task, o),
  'Membership.events': (o, { a }) => a.events(o),
  'Membership.on': (o, { a }) => a.on('memberUp', task, o),
  'Membership.use': (o, { a }) => a.use(task, o),
  'Membership.shutdown': (o, { a }) => a.shutdown(o),
  'Membership.watch': (o, { a, b }) => a.watch(b, o),
  'Membership.sendToAll': (o, { a }) => a.sendToAll('t', '', o),
  'Membership.requestAll': (o, { a }) => a.requestAll('t', '', o),
  'Membership.requestAll client': (o, { client }) => client.requestAll('t', '', o),
  'Membership.router': (o, { a }) => a.router('api', o),
  'ClusterClient.router': (o, { client }) => client.router('api', o),
  'ClusterClient.on': (o, { client }) => client.on('deadLetter', task, o),
  'Cluster.election': (o, { a }) => a.election('e', o),
  'Cluster.host': (o, { a }) => a.host('h', o),
  'Cluster.sharded': (o, { a }) => a.sharded('s', o),
  'Cluster.singleton': (o, { a }) => a.singleton('s', typeof o === 'function' ? none : o),
  'ServiceRegistry.register': (o, { a }) => a.registry.register('k', o),
  'ServiceRegistry.subscribe': (o, { a }) => a.registry.subscribe('k', task, o),
  'ServiceRegistry.router': (o, { a }) => a.registry.router('k', o),
  'Topic.publish': (o, { a }) => a.topic('t').publish('', o),
  'Topic.subscribe': (o, { a }) => a.topic('t').subscribe(task, o),
  'TypedTopic.publish': (o, { a }) => a.topic(typed).publish(1, o),
  'TypedTopic.subscribe': (o, { a }) => a.topic(typed).subscribe(task, o),
  'TypedTopic.messages': (o, { a }) => a.topic(typed).messages(o),
  'Unit.send': (o, { a }) => a.unit('job').send('', o),
  'Unit.send entity': (o, { entities }) => entities.entity('e').send(typed, 1, o),
  'Unit.send handle': (o, { job }) => job.send('', o),
  'Save.save': (o, { context }) => context.save(o),
}

export const REJECTING: Calls = {
  joinCluster: (o) => skein.joinCluster(o),
  connectCluster: (o) => skein.connectCluster(o),
  createTransport: (o) => skein.createTransport(o),
  kubernetesSite: (o) => discovery.kubernetesSite(o),
  serveControl: (o, { a }) => skein.serveControl(a, o),
  serveManagement: (o, { a }) => serveManagement(a, o),
  openManagement: (o) => openManagement(none, o),
  'openManagement extras': (o) => openManagement(none, {}, o),
  'openManagement limits': (o) => openManagement(none, {}, {}, o),
  testCluster: (o) => testCluster(1, typeof o === 'function' ? () => o : o),
  'TestCluster.add': (o, { test }) => test.add(o),
  'TestCluster.restart': (o, { test, a }) => test.restart(a, o),
  'TestCluster.advanceUntil': (o, { test }) => test.advanceUntil(() => true, o),
  'Messaging.request': (o, { a, b }) => a.request(b, typed, 1, o),
  'Messaging.request client': (o, { client, b }) => client.request(b, 't', '', o),
  'Messaging.request transport': (o, { transport }) => transport.request(x, 't', '', o),
  'Peer.request': (o, { a, b }) => a.peer(b).request('t', '', o),
  'Router.request': (o, { a }) => a.router().request('t', '', o),
  'Router.request client': (o, { client }) => client.router().request('t', '', o),
  'TypedMessaging.request': (o, { a, b }) => coded(a).request(b, 't', 1, o),
  'Membership.until': (o, { a }) => a.until(() => true, o),
  'MessageTransport.once': (o, { transport }) => transport.once('deadLetter', o),
  'ClusterClient.once': (o, { client }) => client.once('deadLetter', o),
  'Membership.once': (o, { a }) => a.once('memberUp', o),
  'Membership.leave': (o, { a, b }) => a.leave(b, o),
  'Membership.leave itself': (o, { a }) => a.leave(typeof o === 'string' ? (null as never) : o),
  'ClusterClient.until': (o, { client }) => client.until(() => true, o),
  'ClusterClient.shardedProxy': (o, { client }) => client.shardedProxy('entities', o),
  'Cluster.shardedProxy': (o, { a }) => a.shardedProxy('entities', o),
  'Cluster.session': (o, { a, b }) => a.session(b.nodeId, o),
  'Cluster.lock': (o, { a }) => a.lock('l', o),
  'Cluster.tryLock': (o, { a }) => a.tryLock('l', o),
  'Cluster.withLock': (o, { a }) => a.withLock('l', task, o),
  'Unit.request': (o, { a }) => a.unit('job').request('', o),
  'Unit.request entity': (o, { entities }) => entities.entity('e').request(typed, 1, o),
  'Operator.ownership': (o, { a }) => a.operator.ownership(o),
  'EntityOperator.list': async (o, { a }) => first((await a.operator.entities('entities')).list(o)),
  'EntityOperator.export': async (o, { a }) => first((await a.operator.entities('entities')).export(o)),
}

function first(items: AsyncIterable<unknown>): Promise<unknown> {
  return items[Symbol.asyncIterator]().next()
}
