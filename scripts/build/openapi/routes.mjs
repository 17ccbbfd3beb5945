// The routes of openapi.json. A response is `[description, body, media type]`, or only the description of an
// error. A body names a member of `Schemas` or `InlineSchemas` in src/operate/management/api-types.ts.

export const DESCRIPTION = [
  'Inspects and operates one node of a cluster. GET routes other than /events also accept HEAD.',
  'Every path returns 403 (foreignHost) if the Host header is not allowed.',
  'Beyond loopback, every GET outside /health/, /metrics and /bootstrap/contact requires a token, and returns 403 (readsOff) if the server has none.',
  'If the server has a readToken, every GET outside /health/ requires a token, as a bearer token or a Basic password, and returns 401 (unauthorized) without it.',
  'A transport without a cluster serves only the dashboard, /transport, /cluster/calls, /metrics, /health/ and this description. Its other paths return 501 (notInstalled).',
  'A later release may add fields to any response.',
].join(' ')

const RATE = { 429: 'The client address exceeded the rate limit.' }
const JOINED = { ...RATE, 503: 'This node has not joined yet, or has stopped.' }
const BOOTSTRAP = { ...RATE, 501: 'This node was started without a bootstrap.' }
const ACCEPTED = { 202: ['The operation has started.', 'Accepted'] }
const ON_MEMBER = { ...ACCEPTED, ...JOINED, 404: 'The name matches no member, or several. Nothing changed.' }
const UNCHANGED = { 304: ['Not modified.'] }
const TEXT = { type: 'string' }

const get = (summary, responses, ...parameters) => ({ method: 'get', summary, responses, parameters })
const post = (summary, body, responses, description) => ({
  method: 'post',
  summary,
  description,
  body,
  responses: {
    400: 'The body is invalid. Nothing changed.',
    401: 'The token is missing or wrong. Nothing changed.',
    403: 'The server is read-only because it has no token. A request with an Origin header also gets this status instead of 401.',
    413: 'The body is too long. Nothing changed.',
    415: 'The content type is not application/json. Nothing changed.',
    ...RATE,
    ...responses,
  },
})
const inQuery = (name, description, schema = TEXT) => ({ name, in: 'query', description, schema })
const inPath = (name, description) => ({ name, in: 'path', required: true, schema: { ...TEXT, description } })
/** A route that only reads from a member. */
const view = (summary, description, body) => get(summary, { 200: [description, body], ...JOINED })

export const ROUTES = {
  '/cluster/members': view(
    'List the members with their status and reachability',
    'The state as this node sees it.',
    'ClusterState',
  ),
  '/cluster/members/{node}': get(
    'Get one member',
    { 200: ['The member.', 'Member'], ...JOINED, 404: 'The name matches no member, or several.' },
    inPath('node', 'A nodeId, host:port or uid.'),
  ),
  '/cluster/explain': view(
    'Explain the cluster state',
    'Diagnostic data, with an explanation in each why field.',
    'ClusterExplanation',
  ),
  '/cluster/units': get(
    'List the owners of units and locks, and what is waiting',
    {
      200: ['The reports of this node and up to 128 other members, collected within 2 s.', 'Ownership'],
      ...JOINED,
      400: 'The prefix is too long.',
      429: 'The rate limit was exceeded, or four other ownership queries are running.',
    },
    inQuery('prefix', 'Lists only names that start with this string, of at most 512 bytes.'),
  ),
  '/cluster/mailboxes': get(
    'Look up an entity, or list those with the longest mailboxes and the most failures',
    {
      200: ['The reports of up to 128 owners, collected within 2 s. They contain no state.', 'EntitySurvey'],
      ...JOINED,
      400: 'The name or the id is invalid.',
      429: 'The rate limit was exceeded, or four other ownership queries are running.',
    },
    inQuery('name', 'A sharded name. Default: all of them.'),
    inQuery(
      'id',
      'An entity id. Default: the ten longest mailboxes, and the ten entities with the most failures.',
    ),
  ),
  '/cluster/peers': view(
    'List the connection status of each peer',
    'The peers that this node is connected or connecting to.',
    'Peers',
  ),
  '/cluster/counters': view(
    'Get the counters of this node',
    'Monotonic counters since the node started.',
    'Counters',
  ),
  '/cluster/calls': view(
    "Get this node's calls by message type, and the members that its routers avoid",
    'The totals so far. The node measures calls for five minutes after each such request.',
    'Calls',
  ),
  '/cluster/decisions': view(
    'Evaluate every downing strategy on the current view',
    'The decisions. This is a dry run.',
    'Decisions',
  ),
  '/cluster/down': post('Declare a member down, which permanently removes its incarnation', 'DownRequest', {
    ...ON_MEMBER,
    409: 'The member is reachable again, and was not downed.',
  }),
  '/cluster/go-on-without': post(
    'Continue without the unreachable members, even without a quorum (risks split brain and data loss)',
    'GoOnWithoutRequest',
    {
      ...ON_MEMBER,
      400: 'The body is invalid, or the set of unreachable members has changed. Nothing changed.',
    },
  ),
  '/cluster/entities': post(
    'List, show, delete, export or import the states of a sharded type, singleton or job, or list and delete its messages',
    'EntityRequest',
    {
      200: ['The result. Changes are saved.', 'EntityResult'],
      502: 'The owner of a shard has not responded, or has failed. Some changes may be saved.',
      503: 'The node is not a member.',
    },
  ),
  '/cluster/found': post(
    'Force a waiting node to form a cluster, or override a missing quorum',
    'FoundRequest',
    {
      ...ACCEPTED,
      409: 'The node is not waiting, its wait cannot be overridden, or members are unreachable (use /cluster/go-on-without). Nothing changed.',
    },
    'On a node outside any cluster, forms a new cluster. On a member whose units and locks wait for a quorum, overrides the quorum. State that only the missing nodes have saved is lost. If they are still running, units and locks can have two owners.',
  ),
  '/cluster/leave': post('Make a member leave gracefully', 'LeaveRequest', ON_MEMBER),
  '/cluster/join': post('Give seeds to a node that is still looking for its cluster', 'JoinRequest', {
    ...ACCEPTED,
    409: 'This node is not looking for a cluster. Nothing changed.',
  }),
  '/transport': get('Get the health, callers and instances of a transport without a cluster', {
    200: ['The status.', 'TransportStatus'],
    ...RATE,
    501: 'This node is a member of a cluster.',
  }),
  '/bootstrap/contact': get(
    'Answer a bootstrap probe from another node',
    {
      200: ["This node's cluster and seeds, or its discovery results so far.", 'Object'],
      400: 'The query is invalid.',
      ...BOOTSTRAP,
    },
    inQuery('from', "The caller's contact point.", { ...TEXT, maxLength: 300 }),
  ),
  '/bootstrap/explain': get('Explain what bootstrap is waiting for', {
    200: ['The reason, and the result of probing each contact point.', 'BootstrapExplanation'],
    ...BOOTSTRAP,
  }),
  '/health/alive': get('Liveness probe: checks only that the event loop runs', {
    200: ['The process is alive.', 'Alive'],
  }),
  '/health/ready': get('Readiness probe: checks whether this node should receive traffic', {
    200: [
      'The node is up or weakly up, is not fenced, and has neither an expired certificate nor a wrong shard count. A transport has finished its setup, and has not begun its shutdown.',
      'Ready',
    ],
    503: ['The node is not ready; why gives the reason.', 'NotReady'],
  }),
  '/health/startup': get('Startup probe: checks whether this node has joined', {
    200: ['The node has joined.', 'Started'],
    503: ['The node has not joined yet.', 'NotStarted'],
  }),
  '/metrics': get('Get Prometheus metrics', {
    200: ['The metrics in the Prometheus text format.', TEXT, 'text/plain'],
    ...JOINED,
    501: 'Neither @prometheus-io/client nor prom-client is installed.',
  }),
  '/events': get(
    'Stream a snapshot of the cluster, then every later event',
    {
      101: [
        'A WebSocket with one StreamItem per message. Close codes: 1001 if the node stopped, 1013 if the client was too slow, 1011 after an internal error.',
      ],
      200: [
        'Server-sent events, for Accept: text/event-stream. Each data field is one StreamItem. The last event is named end, and has the close code and reason.',
        'StreamItem',
        'text/event-stream',
      ],
      400: 'Unknown event type.',
      403: 'The request comes from another origin.',
      406: 'The request is for neither a WebSocket nor an event stream.',
      ...RATE,
      503: 'This node has not joined yet, or the subscriber limit is reached.',
    },
    {
      ...inQuery('type', 'The event types to send after the snapshot. Default: all.', 'EventTypes'),
      explode: false,
    },
    inQuery(
      'format',
      'For WebSockets: sends each batch of events as one message, with one StreamItem per line.',
      { ...TEXT, enum: ['lines'] },
    ),
  ),
  '/openapi.json': get('Get this API description', {
    200: ['OpenAPI 3.1.', 'Object'],
    ...RATE,
    501: 'The file is missing, as in a bundle without its package.',
  }),
  '/': get('Get the dashboard', {
    200: ['The HTML page.', TEXT, 'text/html'],
    ...UNCHANGED,
    404: 'The dashboard is turned off.',
    ...RATE,
    501: ['The dashboard was not built.', TEXT, 'text/plain'],
  }),
  '/assets/{file}': get(
    'Get a dashboard asset',
    { 200: ['A file.', {}, '*/*'], ...UNCHANGED, 404: 'There is no such file.', ...RATE },
    inPath('file'),
  ),
}
