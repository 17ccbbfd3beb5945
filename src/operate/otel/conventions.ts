/**
 * Span names and attributes that follow OpenTelemetry's semantic conventions. The RPC conventions have
 * changed, so released names stay until `OTEL_SEMCONV_STABILITY_OPT_IN` selects the new ones.
 */
import type { Attributes } from '@opentelemetry/api'

export interface SpanNaming {
  readonly name: string
  /** A new object. Callers add to it, because extending a spread copy is slow in V8. */
  readonly attributes: Attributes
}

export class Conventions {
  readonly #isNamedByMethod: boolean
  readonly #isNewOnly: boolean

  /** `optIn` is the comma-separated value of `OTEL_SEMCONV_STABILITY_OPT_IN`. */
  constructor(optIn = '') {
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
