/** Creates a node's topics, service registry and unit proxies on first use, so unused ones cost nothing. */
import type { NodeRuntime } from '../cluster/service-runtime.js'
import type { AnyMessageType } from '../messaging/codecs/message-type.js'
import type { Shape } from '../messaging/codecs/shape.js'
import type { Directory } from '../services/directory/directory.js'
import { type ServiceRegistry, Services } from '../services/topics/registry.js'
import type { Topic } from '../services/topics/topic.js'
import { Topics } from '../services/topics/topics.js'
import type { Hindrance } from '../services/units/delivery/errors.js'
import type { Unit } from '../services/units/delivery/unit.js'
import { type OwnerDirectory, UnitMessages } from '../services/units/delivery/unit-proxy.js'

export class LazyServices {
  readonly #runtime: NodeRuntime
  readonly #directory: Directory & OwnerDirectory
  #topics: Topics | undefined
  #registry: Services | undefined
  #units: UnitMessages | undefined

  constructor(
    runtime: NodeRuntime,
    directory: Directory & OwnerDirectory,
    private readonly hindrance?: () => Hindrance,
    /** A message has waited for this unit until its deadline. */
    private readonly onExpired?: (unit: string) => void,
  ) {
    this.#runtime = runtime
    this.#directory = directory
  }

  /** Implements all overloads of `TopicSource.topic`, which determine `T`. */
  topic<T = Topic>(name: string | object, shape?: object): T {
    this.#topics ??= new Topics(this.#runtime, this.#directory)
    return this.#topics.topic(name as string | AnyMessageType, shape as Shape<unknown> | undefined) as T
  }

  get registry(): ServiceRegistry {
    this.#registry ??= new Services(this.#runtime, this.#directory)
    return this.#registry
  }

  unit(name: string): Unit {
    return this.messages.unit(name)
  }

  shard(name: string): (id: string) => Unit {
    return this.messages.shard(name)
  }

  refuseUnitCalls(why: string): void {
    this.#units?.refuseWaiting(why)
  }

  get messages(): UnitMessages {
    this.#units ??= new UnitMessages(this.#runtime, this.#directory, this.hindrance, this.onExpired)
    return this.#units
  }

  /** Monotonic; absent while zero. */
  counters(): Readonly<Record<string, number>> {
    const malformed = (this.#topics?.malformed ?? 0) + (this.#registry?.malformed ?? 0)
    return malformed === 0 ? {} : { toolRecordsMalformed: malformed }
  }
}
