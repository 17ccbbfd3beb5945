/**
 * Span names and attributes that follow OpenTelemetry's semantic conventions. The RPC conventions have
 * changed, so released names stay until `OTEL_SEMCONV_STABILITY_OPT_IN` selects the new ones.
 */
import type { Attributes } from '@opentelemetry/api'
import { isSkeinError } from '../../base/errors.js'
import { UNTYPED } from '../../messaging/dispatch/subject.js'
import { UNIT_TOPIC } from '../../messaging/dispatch/topic-names.js'
import type { CallName } from '../../messaging/metering/failing-types.js'
import type { Outcome } from '../../messaging/metering/outcomes.js'

export interface SpanNaming {
  readonly name: string
  /** A new object. Callers add to it, because extending a spread copy is slow in V8. */
  readonly attributes: Attributes
}

/** The value of `rpc.method`, which is the topic that an interceptor sees. */
export function methodOf({ type, unit }: CallName): string {
  return unit !== '' && type === UNTYPED ? UNIT_TOPIC : type
}

export class Conventions {
  readonly #isNamedByMethod: boolean
  readonly #isNewOnly: boolean

  /** `optIn` is the comma-separated value of `OTEL_SEMCONV_STABILITY_OPT_IN`. */
  constructor(optIn = process.env['OTEL_SEMCONV_STABILITY_OPT_IN'] ?? '') {
    const words = optIn.split(',').map((word) => word.trim())
    const isBoth = words.includes('rpc/dup')
    const isNewOnly = !isBoth && words.includes('rpc')
    this.#isNamedByMethod = isBoth || isNewOnly
    this.#isNewOnly = isNewOnly
  }

  /** Names the client or server span of a request or stream. */
  rpc(verb: 'request' | 'handle', topic: string): SpanNaming {
    const attributes: Attributes = { 'rpc.system.name': 'skein', 'rpc.method': topic }
    if (!this.#isNewOnly) attributes['rpc.system'] = 'skein'
    return { name: this.#isNamedByMethod ? `${topic}` : `${verb} ${topic}`, attributes }
  }

  /** A declared error is an answer, so it has a status code instead of `error.type`. */
  outcome({ code, error, declaredCode }: Outcome): Attributes {
    if (code !== undefined) return { 'error.type': isSkeinError(error) ? error.code : '_OTHER' }
    if (declaredCode === undefined) return {}
    const released = this.#isNewOnly ? {} : { 'rpc.response.status_code': declaredCode }
    return { 'rpc.status_code': declaredCode, ...released }
  }

  /** Names the span of a message handler. */
  message(topic: string): SpanNaming {
    return {
      name: `handle ${topic}`,
      attributes: {
        'messaging.system': 'skein',
        'messaging.operation.name': 'handle',
        'messaging.operation.type': 'process',
        'messaging.destination.name': topic,
      },
    }
  }
}
