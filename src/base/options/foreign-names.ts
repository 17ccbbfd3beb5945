/** What to write for an option of another library, such as gRPC, Redis or fetch, or of another call. */

interface ForeignName {
  /** In lower case, without separators or the unit. */
  readonly names: readonly string[]
  /** The equivalents. The first one that the call takes is named. */
  readonly meant: readonly string[]
  /** What to do in a call without an equivalent. */
  readonly advice?: string
}

const FOREIGN_NAMES: readonly ForeignName[] = [
  {
    // The first fields of a context's copy, and of a lock.
    names: ['from', 'name', 'fence'],
    meant: [],
    advice:
      'Do not pass a lock, or a copy of a context, as options. Pass what the call needs, such as { parent: context } or { signal }',
  },
  {
    names: ['metadata', 'meta', 'header', 'headers'],
    meant: ['headers', 'metadata'],
    advice: 'Only messages, requests and streams carry headers',
  },
  {
    names: ['deadline', 'timeout', 'wait', 'maxwait', 'acquiretimeout', 'requesttimeout', 'commandtimeout'],
    meant: ['timeoutMs'],
    advice: 'To limit a wait, use a call that takes timeoutMs or signal, such as request()',
  },
  {
    names: ['ttl', 'ex', 'px', 'expire', 'expires', 'expiresin', 'expiration', 'expiry', 'lease', 'duration'],
    meant: ['ttlMs', 'ageMsMax'],
    advice:
      'A lock or registration needs no lifetime, because it ends when you end it or its node is lost. Where a call takes timeoutMs, that limits its wait',
  },
  {
    names: [
      ...[
        'retry',
        'retries',
        'maxretries',
        'retrycount',
        'retrydelay',
        'retrypolicy',
        'maxretriesperrequest',
      ],
      ...['attempts', 'maxattempts', 'attemptsmax'],
    ],
    meant: ['attemptsMax', 'retry'],
    advice:
      'A router repeats a request up to its attemptsMax, and with idempotent: true even if it may have been handled. A lock waits for timeoutMs',
  },
  {
    names: [
      'signal',
      'abortsignal',
      'abort',
      'abortcontroller',
      'controller',
      'canceltoken',
      'cancellationtoken',
    ],
    meant: ['signal', 'parent'],
    advice: 'This call cannot be canceled',
  },
  {
    names: ['parent', 'context', 'ctx', 'propagateflags'],
    meant: ['parent'],
    advice:
      'Only requests, streams, locks and elections follow a parent. Where a call takes signal, pass context.signal',
  },
  {
    names: ['key', 'idempotent', 'attempttimeout', 'waitforready'],
    meant: [],
    advice: 'A router takes waitForReady, and its request() takes key, idempotent and attemptTimeoutMs',
  },
  {
    names: ['zone', 'where', 'filter'],
    meant: ['where'],
    advice: 'Only requestAll() selects members by zone or where',
  },
  { names: ['queue', 'queuegroup', 'consumergroup', 'groupid'], meant: ['group'] },
  { names: ['keyprefix'], meant: ['prefix'] },
  { names: ['password'], meant: ['secret', 'token'] },
  { names: ['credentials', 'ssl'], meant: ['tls'], advice: 'Set tls or secret on the node, or send headers' },
  { names: ['interceptors'], meant: [], advice: 'Add an interceptor with use()' },
  { names: ['nx', 'ifavailable'], meant: [], advice: 'To take a lock only if it is free, call tryLock()' },
]

/** A call has one of these. The advice does not suit the settings of a node or a store. */
const CALL_NAMES = ['headers', 'signal', 'parent']

function entryOf(key: string): ForeignName | undefined {
  const name = key.replace(/[_-]/g, '').toLowerCase()
  return FOREIGN_NAMES.find(({ names }) => names.includes(name) || names.includes(name.replace(/ms$/, '')))
}

/** Returns the known option that does the job of `key`. */
export function equivalentOf(key: string, known: readonly string[]): string | undefined {
  return entryOf(key)?.meant.find((name) => known.includes(name))
}

/** Says what to do instead of passing `key` to a call that has no equivalent. */
export function adviceFor(key: string, known: readonly string[]): string | undefined {
  return CALL_NAMES.some((name) => known.includes(name)) ? entryOf(key)?.advice : undefined
}
