/** Caches what all messages to one unit share: their prefix, and the unit's location. */

import type { ClusterState } from '../../../membership/model/model.js'
import type { Payload } from '../../../messaging/bytes.js'
import type { Directory, DirectoryRecord } from '../../directory/directory.js'
import { addressOf } from '../unit-names.js'
import { locate, UNIT_PREFIX } from './locate.js'
import type { UnitLocation } from './message-buffer.js'
import { encodeName } from './protocol.js'

export class Route {
  /** The prefix for the last location. */
  head: Payload
  readonly #key: string
  #record: DirectoryRecord | undefined
  #members: ClusterState['members'] | undefined
  #location: UnitLocation | undefined

  constructor(private readonly unit: string) {
    this.head = encodeName(unit)
    this.#key = UNIT_PREFIX + unit
  }

  /** Records and member lists are immutable, so the location holds while both are the same objects. */
  locate(directory: Pick<Directory, 'get'>, { members }: Pick<ClusterState, 'members'>): UnitLocation {
    const record = directory.get(this.#key)
    if (this.#location === undefined || record !== this.#record || members !== this.#members) {
      this.#record = record
      this.#members = members
      this.#location = locate(record, { members })
      this.head = encodeName(addressOf(this.unit, this.#location.tenure))
    }
    return this.#location
  }
}
