/**
 * Records in the directory which state `version` a member must declare to load a unit. Only placement depends on
 * it. If a record is late or lost, the next owner that cannot load the states writes it again.
 */
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import type { DirectoryRecord, RankedDirectory } from '../directory/directory.js'
import type { AllocationInput } from './allocation/machine-io.js'
import { versionOf } from './state/stored-record.js'
import type { UnitContext } from './unit.js'

export const STATE_VERSION_PREFIX = 'unit-version/'

export function stateVersionInput(record: DirectoryRecord): AllocationInput {
  return {
    type: 'stateVersion',
    unit: record.key.slice(STATE_VERSION_PREFIX.length),
    version: versionIn(record),
  }
}

function versionIn(record: DirectoryRecord | undefined): number {
  return typeof record?.value === 'number' ? record.value : 0
}

/** Tracks the highest version among the typed states of one running unit. */
export class StoredVersion {
  #highest = 0
  #isLoaded = false

  constructor(
    private readonly ports: {
      readonly directory: RankedDirectory
      readonly runtime: Pick<ServiceRuntime, 'logger'>
    },
    private readonly unit: Pick<UnitContext, 'name' | 'fence'>,
    private readonly declared: number,
  ) {}

  /** Call it with each state that the unit loads or writes. */
  readonly observe = (state: Uint8Array | undefined): void => {
    const version = versionOf(state)
    if (version <= this.#highest) return
    this.#highest = version
    if (this.#isLoaded) this.#publish()
  }

  /**
   * Corrects the record, once all stored states have been observed. Release 0.5.0 stored versions without a
   * record. They get one only if this node cannot load them.
   */
  loaded(): void {
    this.#isLoaded = true
    if (this.#recorded > 0 || this.#highest > this.declared) this.#publish()
  }

  get #recorded(): number {
    return versionIn(this.ports.directory.get(STATE_VERSION_PREFIX + this.unit.name))
  }

  #publish(): void {
    const { name: unit, fence } = this.unit
    if (this.#recorded === this.#highest) return
    try {
      this.ports.directory.put(STATE_VERSION_PREFIX + unit, this.#highest, fence)
    } catch (err) {
      this.ports.runtime.logger.warn({ unit, err }, `cannot record the state version of ${unit}`)
    }
  }
}
